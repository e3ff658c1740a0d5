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

// A committer registers the node in the store, and then writes the pending jobs in groups.
type committer struct {
	*backend

	pending *pendingWrites
	scrub   *scrubber
	loader  *loader
	tasks   sync.WaitGroup

	oldest     atomic.Int64 // by the node's clock, when the oldest uncommitted write was queued; 0 for none
	latest     atomic.Pointer[timedCommit]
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
	writable      map[segue.ShardID]bool     // the shards that have passed [committer.checkUnread]
	seenRewinds   map[segue.Incarnation]int
	repairing     bool // after a rewind, a job that repeats the enrolment is queued
	placed        bool // [committer.followPlacement] is done
}

func newCommitter(ld *loader) *committer {
	c := &committer{
		backend: ld.backend, pending: ld.pending, scrub: ld.scrub, loader: ld, successors: make(chan retain.Successors, 1),
		homeTokens: map[segue.ShardID]segue.Token{}, chains: map[segue.Address]*growth{}, leftovers: map[segue.ShardID]bool{},
		written: map[segue.ShardID]position{}, writable: map[segue.ShardID]bool{}, seenRewinds: map[segue.Incarnation]int{},
	}
	c.successors <- nil

	return c
}

// commitAll is the group commit: the jobs that arrive during one commit form the next. When ctx is done it commits
// the remaining jobs, until the context committing is done too.
func (c *committer) commitAll(ctx, committing context.Context) {
	tick, due := time.NewTicker(probeEvery), time.NewTimer(0)
	defer tick.Stop()
	defer due.Stop()

	var group []job

	for {
		stopping := ctx.Err() != nil

		c.pending.gather()
		c.pending.gatherDeletions(committing, stopping)

		var wait time.Duration
		group, wait = c.pending.take(group[:0], c.chains, stopping)
		if len(group) > 0 {
			if !c.commit(committing, group) {
				return
			}

			c.finish(ctx, group)
			clear(group)
			runtime.Gosched() // the replies leave before the next sync occupies this thread
		} else if stopping {
			return
		}

		if wait > 0 {
			due.Reset(wait)
		}

		select {
		case <-c.pending.wake:
		case <-due.C:
		case <-tick.C:
			c.probe(ctx)
			c.sweepLeftovers(ctx)
			c.layouts.sweep(c.Lifecycle.Clock())
		case <-ctx.Done():
		}
	}
}

// finish reports a committed group.
func (c *committer) finish(ctx context.Context, group []job) {
	d := c.Lifecycle.Driver()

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
			c.tasks.Go(func() { c.loader.load(ctx, &load) })
		case j.Op == handoff.WriteClaim && j.From != handoff.Peer{}:
			claim := j.Write
			c.tasks.Go(func() { c.loader.auditClaim(ctx, &claim) })
		}

		c.track(ctx, j)
		handoff.FreeRecord(j.Data)
	}
}
