package protocol

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// raftActions: a proposal becomes an entry.
func (w *world) raftActions(add adder) {
	for i, c := range w.proposals {
		add(false, func(w *world) bool {
			w.proposals = slices.Concat(w.proposals[:i], w.proposals[i+1:])

			switch {
			case c.Type() == ownership.TypeAbort && w.breaks("abort refused after the fence of its source"):
				w.commitWith(c, nodeA, unfenced)
			case c.Type() == ownership.TypeCommit && w.breaks("commit refused after the fence of its target"):
				given := !w.top().Live(nodeID(nodeB), peer(nodeB).Inc) && w.top().Live(nodeID(nodeA), peer(nodeA).Inc)
				w.commitWith(c, nodeB, unfenced)
				if given {
					w.duty |= 1
				}
			case c.Type() == ownership.TypeAbort && w.breaks("abort refused while its source is suspended"),
				c.Type() == ownership.TypeOutOfSync && w.breaks("out of sync refused while the owner is suspended"):
				w.commitWith(c, int(w.top().Shards[0].Owner[0])-1, unsuspended)
			case c.Type() == ownership.TypeCommit && w.breaks("commit refused while its target is suspended"):
				given := !w.top().Serves(nodeID(nodeB), peer(nodeB).Inc)
				w.commitWith(c, nodeB, unsuspended)
				if given {
					w.duty |= 1
				}
			case c.Type() == ownership.TypeAbort && w.breaks("abort of a session back ends the mirror"):
				mirror, n := w.top().Shards[0].Mirror, len(w.tables)
				w.commit(c)
				if len(w.tables) > n {
					w.top().Shards[0].Mirror = mirror
				}
			default:
				if !w.commit(c) {
					w.refused(c)
				}
			}

			return true
		}, "raft takes %s of session %d", c.Type(), proposalSession(c))
	}
}

// refused tells the proposer that an entry had no effect.
func (w *world) refused(c ownership.Command) {
	switch c := c.(type) {
	case ownership.Open:
		if x := int(c.From[0]) - 1; !w.dead[x] {
			w.on(x, w.shard(x, c.Shards[0].Shard), func(r *Replica, _ Moment, out *Effects) { r.Refused(c.Session, out) })
		}
	case ownership.Quarantine:
		x := w.from[c.Session-1]
		if !w.dead[x] {
			w.on(x, w.rep[x], func(r *Replica, _ Moment, out *Effects) { r.Retreat(c.Session, "limit", true, out) })
		}
	case ownership.Abort:
		w.insist(c, c.Session, c.Shards[0])
	case ownership.Commit: // the source retreats when its own log shows why
		if r := w.shard(1-w.from[c.Session-1], c.Shards[0].Shard); r != nil && r.role.target() && r.target.claimed {
			w.insist(c, c.Session, c.Shards[0].Shard)
		}
	}
}

// insist proposes c again while raft has not decided about the session.
func (w *world) insist(c ownership.Command, id segue.SessionID, shard segue.ShardID) {
	if w.top().At(shard).Session.ID == id {
		w.propose(c)
	}
}
