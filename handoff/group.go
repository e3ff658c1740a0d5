package handoff

import (
	"time"
)

// Every node applies each Raft entry, and a mirrored shard needs five to move. A paced session finishes its shards
// one by one, so it defers their proposals and releases them in groups, which share those entries.

const maxGroupInterval = 2 * time.Second

// groupInterval returns the longest time for which a finished shard waits for others. A session stops pacing if no shard
// moves for half of its timeout, so the interval stays below that.
func groupInterval(sessionTimeout time.Duration) time.Duration {
	return min(maxGroupInterval, max(sessionTimeout/4, time.Millisecond))
}

// joinGroup defers the proposal of the current shard, if it has a mirror both before and after the session. A first
// pairing is therefore never delayed. The caller holds the shard's lock.
func (x *session) joinGroup(r *Replica) {
	if r.Mirrored() && (x.standby || x.bakes) {
		r.DeferProposal(x.id)
		x.queue.deferred = append(x.queue.deferred, x.queue.shard)
	}
}

// releaseGroup lets the deferred shards be proposed, except the one whose cutovers are still being started.
func (x *session) releaseGroup() {
	q := &x.queue
	group := q.deferred
	q.deferred = nil

	for _, shard := range group {
		if shard == q.shard && len(q.remaining) > 0 {
			q.deferred = append(q.deferred, shard)
		} else {
			x.d.with(shard, func(r *Replica, _ Moment, out *Effects) { r.ResumeProposal(x.id, out) })
		}
	}
}
