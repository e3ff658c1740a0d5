package durable

import (
	"context"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/node/internal/storage/retain"
	"github.com/segue-cluster/segue/store"
)

const (
	probeEvery   = time.Second     // between two checks of an idle shared store
	closeTimeout = 5 * time.Second // for the last commit
)

// A Writer is the [handoff.Journal] of a node. Call [Writer.Open] first.
type Writer struct {
	*backend
	*pendingWrites
	*scrubber
	*loader

	tasks sync.WaitGroup

	oldest atomic.Int64 // by the node's clock, when the oldest uncommitted write was queued; 0 for none
	latest atomic.Pointer[timedCommit]

	position   atomic.Uint64 // the number of the last commit
	lastRewind atomic.Pointer[notes.Rewind]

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
	w.pendingWrites = &pendingWrites{backend: w.backend, wake: make(chan struct{}, 1)}
	w.scrubber = newScrubber(w.pendingWrites)
	w.loader = &loader{backend: w.backend, pending: w.pendingWrites, scrub: w.scrubber}
	w.homeTokens = map[segue.ShardID]segue.Token{}
	w.chains = map[segue.Address]*growth{}
	w.leftovers = map[segue.ShardID]bool{}
	w.writable = map[segue.ShardID]bool{}
	w.successors = make(chan retain.Successors, 1)
	w.successors <- nil
	w.written, w.seenRewinds = map[segue.ShardID]position{}, map[segue.Incarnation]int{}

	return w
}

var _ handoff.Journal = (*Writer)(nil)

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
		group, wait = w.take(group[:0], w.chains, stopping)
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
		case <-w.pendingWrites.wake:
		case <-due.C:
		case <-tick.C:
			w.probe(ctx)
			w.sweepLeftovers(ctx)
			w.layouts.sweep(w.Lifecycle.Clock())
		case <-ctx.Done():
		}
	}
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
