package durable

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/node/internal/core/wake"
	"github.com/segue-cluster/segue/node/internal/storage/retain"
	"github.com/segue-cluster/segue/store"
)

const (
	maxGroupBytes = 8 << 20         // size at which a commit takes no further submissions
	gatherRounds  = 8               // times that a commit lets other goroutines run first
	deferFraction = 5               // async writes may wait for 1/deferFraction of their permitted lag, Policy.Bound
	probeEvery    = time.Second     // between two checks of an idle shared store
	closeTimeout  = 5 * time.Second // for the last commit
)

// A Writer is the [handoff.Journal] of a node. Call [Writer.Open] first.
type Writer struct {
	*backend

	wake  chan struct{}
	tasks sync.WaitGroup

	mu        sync.Mutex // guards the fields below
	queue     queue
	urgent    bool
	compacted []job

	oldest atomic.Int64 // by the node's clock, when the oldest uncommitted write was queued; 0 for none
	latest atomic.Pointer[timedCommit]

	rebuilds rebuilds
	scrub    scrubQueue

	position   atomic.Uint64 // the number of the last commit
	lastRewind atomic.Pointer[notes.Rewind]
	rewrites   atomic.Int64 // shard repairs begun since the store was last confirmed complete
	unverified atomic.Bool  // [Writer.VerifyHeld] could not compare the store with memory

	// Only the committing goroutine uses the fields below.

	homeTokens map[segue.ShardID]segue.Token // last known fencing tokens, for writing quarantined processes to their home shards
	chains     map[segue.Address]*growth
	leftovers  map[segue.ShardID]bool
	successors chan retain.Successors // the latest evidence about the leftovers' owners; empty while they are being asked
	layouts    layouts
	vacancy    vacancy

	enrolment     []store.Op // the writes that registered this incarnation in the store
	savedPosition *os.File
	written       map[segue.ShardID]position // the last commit to each shard of a shared store
	writable      map[segue.ShardID]bool     // the shards that have passed [Writer.checkUnread]
	seenRewinds   map[segue.Incarnation]int
	repairing     bool // after a rewind, a job that repeats the enrolment is queued
	placed        bool // [Writer.followPlacement] is done
}

// NewWriter returns a writer with an empty queue.
func NewWriter(cfg Config) *Writer {
	w := &Writer{backend: newBackend(cfg)}
	w.wake = make(chan struct{}, 1)
	w.homeTokens = map[segue.ShardID]segue.Token{}
	w.chains = map[segue.Address]*growth{}
	w.leftovers = map[segue.ShardID]bool{}
	w.writable = map[segue.ShardID]bool{}
	w.successors = make(chan retain.Successors, 1)
	w.successors <- nil
	w.scrub.wake = make(chan struct{}, 1)
	w.scrub.suspects, w.scrub.running = map[segue.ShardID]bool{}, map[segue.ShardID]bool{}
	w.scrub.swaps = map[segue.ShardID]segue.SessionID{}
	w.written, w.seenRewinds = map[segue.ShardID]position{}, map[segue.Incarnation]int{}

	return w
}

var _ handoff.Journal = (*Writer)(nil)

// A job is one entry of the queue: a write of the driver, or one of the writer's own tasks.
type job struct {
	handoff.Write

	token   segue.Token
	queued  int64         // when the job was queued, by the node's clock
	last    bool          // the last job of its submission
	fenced  bool          // the store refused it
	dropped bool          // a later snapshot in its group replaces it
	chain   *growth       // set for a compaction
	flushed chan struct{} // set for a flush
	ops     []store.Op    // prepared operations, for a snapshot that is written in parts and for idle times
	whole   []byte        // the snapshot of which ops has only the changed parts

	unlessRebuilt *uint64 // the job applies only while the store has had this number of rebuilds

	outdated  segue.Token // a load discards the stored shard unless the store has a higher fencing token for it
	homeFence segue.Token // a load of a quarantined process raises the token of its home shard to this
	blocked   uint64      // the Raft index at the first failure to retain the copy that the job deletes
	exported  bool        // the readable part of the copy that the job deletes was written to a file
	vouches   bool        // the job records that this incarnation has checked the shard for a rewind
	enrols    bool        // the job registers this incarnation in the store again, after a rewind
	probes    bool        // the job is a flush that also checks the store for a rewind
	empties   bool        // the job is one of the deletions that leave the embedded store nearly empty
	positions bool        // the job also stores the position of its shard
}

// hasShard reports whether the job writes to a shard of processes.
func (j *job) hasShard() bool { return j.flushed == nil && !j.enrols }

// Submit implements [handoff.Journal].
func (w *Writer) Submit(writes []handoff.Write, urgent bool) {
	now := w.Lifecycle.Clock()
	postpone := w.mayPostpone(writes)

	w.mu.Lock()
	notify := len(w.queue.jobs) == 0 || (urgent && !w.urgent)
	w.urgent = w.urgent || urgent

	if len(w.queue.postponed) > 0 && w.Reserve.short() {
		w.queue.resumeAll(now) // the writes may need the space that the deletions free
	}

	for i := range writes {
		j := job{Write: writes[i], token: w.tokenOf(&writes[i]), queued: now, last: i == len(writes)-1}
		if postpone {
			w.queue.postpone(&j)
		} else {
			w.queue.add(&j)
		}
	}
	w.mu.Unlock()

	if notify {
		wake.Signal(w.wake)
	}
}

// enqueue queues one of the writer's own tasks.
func (w *Writer) enqueue(j *job) {
	j.queued, j.last = w.Lifecycle.Clock(), true

	w.mu.Lock()
	w.queue.add(j)
	w.urgent = true
	w.mu.Unlock()
	wake.Signal(w.wake)
}

// Flush returns when all writes that were submitted before are synced or fenced.
func (w *Writer) Flush(ctx context.Context) error { return w.await(ctx, &job{}) }

func (w *Writer) await(ctx context.Context, j *job) error {
	flushed := make(chan struct{})
	j.flushed = flushed
	w.enqueue(j)

	select {
	case <-flushed:
		return nil
	case <-ctx.Done():
		if err := w.Fault(); err != nil {
			return err
		}

		return fmt.Errorf("%w: %w", segue.ErrStorage, context.Cause(ctx))
	}
}

// Lag returns the age of the oldest write that is being committed.
func (w *Writer) Lag() time.Duration {
	if oldest := w.oldest.Load(); oldest != 0 {
		return time.Duration(w.Lifecycle.Clock() - oldest)
	}

	return 0
}

type timedCommit struct {
	ended time.Time
	took  time.Duration
}

// LastCommit returns how long the latest commit took, or 0 if that was too long ago to say anything about the disk.
func (w *Writer) LastCommit() time.Duration {
	const telling = 10 * time.Second

	if c := w.latest.Load(); c != nil && time.Since(c.ended) < telling {
		return max(c.took, 1)
	}

	return 0
}

// Run commits writes until ctx is done, and then those that remain. It abandons a store that hangs.
func (w *Writer) Run(ctx context.Context) error {
	select {
	case <-w.Lifecycle.Started:
	case <-ctx.Done():
		return nil
	}

	committing, abandon := context.WithCancel(context.WithoutCancel(ctx))
	defer abandon()

	done := make(chan struct{})

	go func() {
		defer close(done)
		defer w.tasks.Wait()

		if w.start(ctx) {
			signOff := w.startHeartbeat(committing)

			w.tasks.Go(func() { w.publish(ctx) })
			w.commitAll(ctx, committing)
			signOff()
		}

		if w.savedPosition != nil {
			_ = w.savedPosition.Close() // the file is best effort, and never synced
		}
	}()

	<-ctx.Done()

	select {
	case <-done:
	case <-time.After(closeTimeout):
		w.Log.ErrorContext(ctx, "failed to finish the last writes to the store; no sync write among them was acknowledged",
			"err", w.Fault())
	}

	return nil
}

// commitAll is the group commit: the jobs that arrive during one commit form the next. When ctx is done it commits
// the remaining jobs, until the context committing is done too.
func (w *Writer) commitAll(ctx, committing context.Context) {
	tick, due := time.NewTicker(probeEvery), time.NewTimer(0)
	defer tick.Stop()
	defer due.Stop()

	var group []job

	for {
		stopping := ctx.Err() != nil

		w.gather()
		w.gatherDeletions(committing, stopping)

		var wait time.Duration
		group, wait = w.take(group[:0], stopping)
		if len(group) > 0 {
			if !w.commit(committing, group) {
				return
			}

			w.finish(ctx, group)
			clear(group)
			runtime.Gosched() // the replies leave before the next sync occupies this thread
		} else if stopping {
			return
		}

		if wait > 0 {
			due.Reset(wait)
		}

		select {
		case <-w.wake:
		case <-due.C:
		case <-tick.C:
			w.probe(ctx)
			w.sweepLeftovers(ctx)
			w.layouts.sweep(w.Lifecycle.Clock())
		case <-ctx.Done():
		}
	}
}

// gather yields the processor while running turns keep adding to the queue, so that their writes share one sync.
// It returns as soon as the queue stops growing, so it adds no delay on an idle node.
func (w *Writer) gather() {
	for round, before := 0, 0; round < gatherRounds; round++ {
		w.mu.Lock()
		queued, urgent := len(w.queue.jobs), w.urgent
		w.mu.Unlock()

		if !urgent || queued == before {
			return
		}

		before = queued

		runtime.Gosched()
	}
}

// take returns the next group of jobs or, if all of them may wait, for how long.
func (w *Writer) take(group []job, stopping bool) ([]job, time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()

	now := w.Lifecycle.Clock()

	if len(w.queue.jobs) > 0 && !w.urgent && !stopping {
		if wait := w.Policy.Bound/deferFraction - time.Duration(now-w.queue.jobs[0].queued); wait > 0 {
			return group, wait
		}
	}

	if stopping || (len(w.queue.postponed) > 0 && w.Reserve.short()) {
		w.queue.resumeAll(now)
	}

	for _, j := range w.compacted { // skip compactions that a later snapshot or delete has made obsolete
		if w.chains[j.Process] == j.chain {
			group = append(group, j)
		}
	}

	group, w.compacted = w.queue.take(group, now), nil

	w.urgent = !w.queue.idle(now)
	if w.urgent {
		wake.Signal(w.wake)
	}

	return group, 0
}

// finish reports a committed group.
func (w *Writer) finish(ctx context.Context, group []job) {
	d := w.Lifecycle.Driver()

	for i := range group {
		j := &group[i]

		if next := i + 1; j.Seq != 0 &&
			(next == len(group) || group[next].Seq == 0 || group[next].Shard != j.Shard || group[next].fenced != j.fenced) {
			d.Persisted(j.Shard, j.Seq, j.fenced)
		}

		switch {
		case j.flushed != nil:
			close(j.flushed)
		case j.fenced:
		case j.Op == handoff.WriteLoad:
			load := j.Write
			w.tasks.Go(func() { w.load(ctx, &load) })
		case j.Op == handoff.WriteClaim && j.From != handoff.Peer{}:
			claim := j.Write
			w.tasks.Go(func() { w.auditClaim(ctx, &claim) })
		}

		w.track(ctx, j)
		handoff.FreeRecord(j.Data)
	}
}
