package handoff

import (
	"slices"

	"github.com/segue-cluster/segue"
)

// A cutoverQueue orders the cutovers of a session: one shard at a time, with postponed processes before the next shard.
type cutoverQueue struct {
	// Only [session.follow], the loop that starts cutovers, uses these fields.
	shard       segue.ShardID   // the shard being cut over
	remaining   []segue.Address // its processes that are still to be cut over
	packable    bool            // those processes may travel in blocks
	uncommitted []segue.ShardID // shards whose cutovers have begun, and whose Commit is not proposed
	deferred    []segue.ShardID // shards whose proposals wait for [session.releaseGroup]

	// The session's lock guards these fields.
	ready     []segue.ShardID // shards whose cutovers may begin
	promoted  int             // how many of the first ready shards have calls waiting
	postponed []Effect        // processes whose cutover was postponed
}

// takePostponed continues with the postponed processes of one shard.
func (q *cutoverQueue) takePostponed() {
	q.shard, q.packable = q.postponed[0].Shard, false
	for _, e := range q.postponed {
		if e.Shard == q.shard {
			q.remaining = append(q.remaining, e.Process)
		}
	}

	q.postponed = slices.DeleteFunc(q.postponed, func(e Effect) bool { return e.Shard == q.shard })
}

// takeReady continues with the next ready shard. The caller lists its processes.
func (q *cutoverQueue) takeReady() {
	q.shard = q.ready[0]
	q.ready, q.uncommitted = q.ready[1:], append(q.uncommitted, q.shard)
	q.promoted = max(q.promoted-1, 0)
}

// promote moves a ready shard behind those that were promoted before it.
func (q *cutoverQueue) promote(shard segue.ShardID) {
	if i := slices.Index(q.ready, shard); i >= q.promoted {
		q.ready = slices.Insert(slices.Delete(q.ready, i, i+1), q.promoted, shard)
		q.promoted++
	}
}
