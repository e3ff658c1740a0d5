package succession

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// FencesEarly reports whether a member should be fenced as soon as its lease has expired, instead of after
// --fence-after. Fencing also terminates a node that was only paused or partitioned. It is therefore done early
// only if all of the member's state is in the shared store, and a peer can take over a shard that would otherwise
// stay unavailable.
func FencesEarly(t *ownership.Table, ev *Evidence, m *ownership.Member) bool {
	if !m.Suspended || !replaceable(t, m.Inc) {
		return false
	}

	waiting := false

	for id, s := range t.All() {
		if involves(s, m) && !replaceable(t, s.OwnerInc) {
			return false // the member may have the only copy
		}

		_, _, mirrored := t.Recoverable(id)
		waiting = waiting || (s.Owner == m.Node && !mirrored)
	}

	return waiting && hasPeer(t, ev, m)
}

// replaceable reports whether an incarnation has declared that everything it acknowledged is in the
// shared store, and that it releases no reply without a lease.
func replaceable(t *ownership.Table, inc segue.Incarnation) bool {
	return notes.Replaceable.Of(inc).Read(t).Value
}

// involves reports whether a member may have a copy of a shard.
func involves(s *ownership.Shard, m *ownership.Member) bool {
	return s.Owner == m.Node || s.Session.To == m.Node || s.Mirror.Node == m.Node || s.AssignedMirror == m.Node
}

// hasPeer reports whether a host of the same release can read a member's shards from the store now.
func hasPeer(t *ownership.Table, ev *Evidence, m *ownership.Member) bool {
	peers := placement.Eligible(t, func(h *ownership.Member) bool {
		return h.Release == m.Release && shares(t, h.Node) && ev.Members[h.Node].Leased && !t.Profiles[h.Node].Restricted()
	})

	return len(peers) > 0
}
