package handoff

import (
	"context"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/base/histogram"
)

// proposeRetry is the time between two proposals whose outcome was unknown.
const proposeRetry = 200 * time.Millisecond

// sessionStats holds a session's pauses and pacing counts since its last Commit.
type sessionStats struct {
	pauses histogram.Histogram
	fired  map[Rule]uint64
}

// take adds o to c and resets o.
func (c *sessionStats) take(o *sessionStats) {
	c.pauses.Merge(o.pauses)
	o.pauses.Reset()

	for r, n := range o.fired {
		c.count(r, n)
	}

	clear(o.fired)
}

func (c *sessionStats) count(r Rule, n uint64) {
	if c.fired == nil {
		c.fired = make(map[Rule]uint64)
	}

	c.fired[r] += n
}

// fired counts one application of a pacing rule. The caller holds x.mu.
func (x *session) fired(r Rule) {
	x.unsentStats.count(r, 1)

	if x.d.cfg.Trace.Paced != nil {
		x.d.cfg.Trace.Paced(r)
	}
}

// commit queues the proposal that makes the target the owner of a shard. Shards that are ready at the same time
// are proposed together. The caller holds the shard's lock.
func (x *session) commit(t ShardTally) {
	x.mu.Lock()
	first := len(x.commits) == 0
	x.commits = append(x.commits, t)

	if x.open[t.Shard] {
		x.open[t.Shard] = false
		x.notify()
	}
	x.mu.Unlock()

	if first {
		x.d.spawn(x.commitAll)
	}
}

// commitAll proposes the queued commits in batches. Exactly one goroutine runs it while the queue is not empty,
// and that goroutine exits as soon as it has emptied the queue.
func (x *session) commitAll(ctx context.Context) {
	var told sessionStats // sent with the current batch

	for batch := x.proposed(0, &told); len(batch) > 0; {
		sparse, err := told.pauses.AppendBinary(nil)
		if err != nil {
			return
		}

		done, err := x.d.cfg.Arbiter.Commit(ctx, x.id, batch, sparse, told.fired)
		if err != nil {
			if len(x.stillCommitting(batch)) == 0 || !clock.Pause(ctx, proposeRetry) {
				return
			}

			batch = x.proposed(0, &told)

			continue
		}

		for i, t := range batch {
			if !done[i] {
				x.d.with(t.Shard, func(r *Replica, _ Moment, out *Effects) {
					r.Retreat(x.id, "the commit was refused", false, out)
				})
			}
		}

		told = sessionStats{}
		batch = x.proposed(len(batch), &told)
	}
}

// proposed dequeues the first n commits, which Raft has decided, and returns the rest. It moves the statistics to
// send with them into told.
func (x *session) proposed(n int, told *sessionStats) []ShardTally {
	x.mu.Lock()
	defer x.mu.Unlock()

	x.commits = x.commits[n:]

	if len(x.commits) > 0 { // otherwise the statistics wait for the next commit
		told.take(&x.unsentStats)
	}

	return x.commits
}

// stillCommitting dequeues the commits in batch whose shards no longer wait for a commit of this session, and
// returns the remaining queue.
func (x *session) stillCommitting(batch []ShardTally) []ShardTally {
	var live []ShardTally

	for _, t := range batch {
		x.d.Inspect(t.Shard, func(r *Replica) {
			if r.Role() == Committing && r.Session().ID == x.id {
				live = append(live, t)
			}
		})
	}

	x.mu.Lock()
	defer x.mu.Unlock()

	x.commits = append(live, x.commits[len(batch):]...)

	return x.commits
}

// abort proposes to abort a shard's session, and retries until the outcome is known. The caller holds the shard's
// lock.
func (d *Driver) abort(shard segue.ShardID, e Effect) {
	mirrored := d.slots[shard].replica.BorrowView().MirrorSession != 0

	d.spawn(func(ctx context.Context) {
		if e.Hold {
			process := ""
			if e.Process.Kind != "" {
				process = e.Process.String()
			}

			d.retryProposal(ctx, func(ctx context.Context) error {
				return d.cfg.Arbiter.Hold(ctx, shard, e.Detail, process)
			})
		}

		d.retryProposal(ctx, func(ctx context.Context) error {
			if !d.aborting(shard, e.Session) {
				return nil
			}

			if mirrored && d.cfg.Yielding() { // the abort would end the mirror
				return errYielding
			}

			return d.cfg.Arbiter.Abort(ctx, e.Session, []segue.ShardID{shard}, e.Detail)
		})
	})
}

func (d *Driver) aborting(shard segue.ShardID, id segue.SessionID) bool {
	is := false
	d.Inspect(shard, func(r *Replica) { is = r.Role() == Aborting && r.Session().ID == id })

	return is
}

// retryProposal calls f until it succeeds or the driver stops.
func (d *Driver) retryProposal(ctx context.Context, f func(ctx context.Context) error) {
	for f(ctx) != nil {
		if !clock.Pause(ctx, proposeRetry) {
			return
		}
	}
}

// settle waits until the session, whose stream has ended, is committed or aborted for every shard. The session
// stays registered meanwhile, so no other session to the same target opens unless [session.free] has allowed it.
func (x *session) settle(ctx context.Context) {
	for {
		x.mu.Lock()
		over := len(x.open) == 0
		x.mu.Unlock()

		if over {
			return
		}

		select {
		case <-x.wake:
		case <-ctx.Done():
			return
		}
	}
}
