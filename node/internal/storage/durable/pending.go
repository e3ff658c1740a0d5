package durable

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/wake"
	"github.com/segue-cluster/segue/store"
)

const (
	maxGroupBytes = 8 << 20 // size at which a commit takes no further submissions
	gatherRounds  = 8       // times that a commit lets other goroutines run first
	deferFraction = 5       // async writes may wait for 1/deferFraction of their permitted lag, Policy.Bound
)

// pendingWrites is the queue between the goroutines that submit jobs and the [committer].
type pendingWrites struct {
	*backend

	wake chan struct{}

	mu        sync.Mutex // guards the fields below
	queue     queue
	urgent    bool
	compacted []job
}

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
func (pw *pendingWrites) Submit(writes []handoff.Write, urgent bool) {
	now := pw.Lifecycle.Clock()
	postpone := pw.mayPostpone(writes)

	pw.mu.Lock()
	notify := len(pw.queue.jobs) == 0 || (urgent && !pw.urgent)
	pw.urgent = pw.urgent || urgent

	if len(pw.queue.postponed) > 0 && pw.Reserve.short() {
		pw.queue.resumeAll(now) // the writes may need the space that the deletions free
	}

	for i := range writes {
		j := job{Write: writes[i], token: pw.tokenOf(&writes[i]), queued: now, last: i == len(writes)-1}
		if postpone {
			pw.queue.postpone(&j)
		} else {
			pw.queue.add(&j)
		}
	}
	pw.mu.Unlock()

	if notify {
		wake.Signal(pw.wake)
	}
}

// enqueue queues one of the writer's own tasks.
func (pw *pendingWrites) enqueue(j *job) {
	j.queued, j.last = pw.Lifecycle.Clock(), true

	pw.mu.Lock()
	pw.queue.add(j)
	pw.urgent = true
	pw.mu.Unlock()
	wake.Signal(pw.wake)
}

func (pw *pendingWrites) enqueueOps(shard segue.ShardID, epoch segue.Epoch, ops ...store.Op) {
	write := handoff.Write{Shard: shard, Home: shard, Epoch: epoch}
	pw.enqueue(&job{Write: write, token: pw.tokenOf(&write), ops: ops})
}

func (pw *pendingWrites) addCompacted(result *job) {
	pw.mu.Lock()
	pw.compacted = append(pw.compacted, *result)
	pw.mu.Unlock()
	wake.Signal(pw.wake)
}

func (pw *pendingWrites) prepend(jobs []job) {
	pw.mu.Lock()
	pw.queue.prepend(jobs)
	pw.urgent = pw.urgent || len(jobs) > 0
	pw.mu.Unlock()
}

// Flush returns when all writes that were submitted before are synced or fenced.
func (pw *pendingWrites) Flush(ctx context.Context) error { return pw.await(ctx, &job{}) }

func (pw *pendingWrites) flushBounded(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()

	return pw.Flush(ctx)
}

func (pw *pendingWrites) await(ctx context.Context, j *job) error {
	flushed := make(chan struct{})
	j.flushed = flushed
	pw.enqueue(j)

	select {
	case <-flushed:
		return nil
	case <-ctx.Done():
		if err := pw.Fault(); err != nil {
			return err
		}

		return fmt.Errorf("%w: %w", segue.ErrStorage, context.Cause(ctx))
	}
}

// gather yields the processor while running turns keep adding to the queue, so that their writes share one sync.
// It returns as soon as the queue stops growing, so it adds no delay on an idle node.
func (pw *pendingWrites) gather() {
	for round, before := 0, 0; round < gatherRounds; round++ {
		pw.mu.Lock()
		queued, urgent := len(pw.queue.jobs), pw.urgent
		pw.mu.Unlock()

		if !urgent || queued == before {
			return
		}

		before = queued

		runtime.Gosched()
	}
}

// take returns the next group of jobs or, if all of them may wait, for how long.
func (pw *pendingWrites) take(group []job, chains map[segue.Address]*growth, stopping bool) ([]job, time.Duration) {
	pw.mu.Lock()
	defer pw.mu.Unlock()

	now := pw.Lifecycle.Clock()

	if len(pw.queue.jobs) > 0 && !pw.urgent && !stopping {
		if wait := pw.Policy.Bound/deferFraction - time.Duration(now-pw.queue.jobs[0].queued); wait > 0 {
			return group, wait
		}
	}

	if stopping || (len(pw.queue.postponed) > 0 && pw.Reserve.short()) {
		pw.queue.resumeAll(now)
	}

	for _, j := range pw.compacted { // skip compactions that a later snapshot or delete has made obsolete
		if chains[j.Process] == j.chain {
			group = append(group, j)
		}
	}

	group, pw.compacted = pw.queue.take(group, now), nil

	pw.urgent = !pw.queue.idle(now)
	if pw.urgent {
		wake.Signal(pw.wake)
	}

	return group, 0
}
