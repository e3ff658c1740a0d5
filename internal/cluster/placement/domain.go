package placement

import (
	"cmp"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// protects reports whether a shard is as safe with its second copy on a node as it is with its present and its assigned
// mirror. That decides moves of the shard too, because a move makes its target the mirror and then swaps the roles. If a
// mirror is assigned but not in sync, only a node that shares no failure domain with the owner is safe.
func protects(t *ownership.Table, s *ownership.Shard, to segue.NodeID) bool {
	shared := t.Overlap(s.Owner, to)

	return shared == ownership.Disjoint || single(s) ||
		shared <= min(t.Overlap(s.Owner, s.Mirror.Node), t.Overlap(s.Owner, cmp.Or(s.AssignedMirror, s.Mirror.Node)))
}

// single reports whether a shard neither has a mirror nor is meant to get one.
func single(s *ownership.Shard) bool {
	return s.Mirror.Session == 0 && s.AssignedMirror.IsZero()
}

// protecting returns the hosts that [protects] allows for a shard.
func protecting(t *ownership.Table, s *ownership.Shard, hosts []segue.NodeID) []segue.NodeID {
	return slices.DeleteFunc(slices.Clone(hosts), func(to segue.NodeID) bool { return !protects(t, s, to) })
}

// Route returns the best next owners of a shard that must go to one of hosts. If each of those would weaken its protection,
// it returns stopovers, which are far from both the owner and those hosts: the mirror, or else other nodes with room. Without
// any, it returns the farthest hosts, so that no move waits.
//
// A stopover runs the owner's release. A drain may also try the source release of the active rollout once, because the rollout
// brings the shard back.
func Route(t *ownership.Table, s *ownership.Shard, hosts []segue.NodeID) []segue.NodeID {
	direct := Apart(t, s, hosts)
	if len(direct) == 0 || protects(t, s, direct[0]) {
		return direct
	}

	ro, active := t.Active()
	release := t.Members[s.Owner].Release
	returns := active && release == ro.To && s.Cause != ownership.CauseDrain

	stopovers := withHeadroom(t, Hosts(t, func(m *ownership.Member) bool {
		suits := m.Release == release || (returns && m.Release == ro.From)

		return suits && m.Node != s.Owner && separates(t, m.Node, s.Owner, direct[0])
	}))
	if len(stopovers) == 0 {
		return direct
	}

	return prefer(Farthest(t, s.Owner, stopovers), func(id segue.NodeID) bool { return id == s.Mirror.Node })
}

// separates reports whether a stopover shares less with both ends of a move than those share with each other.
func separates(t *ownership.Table, stopover, from, to segue.NodeID) bool {
	return max(t.Overlap(from, stopover), t.Overlap(stopover, to)) < t.Overlap(from, to)
}

// improvable reports whether a shard that is [misdirected] has a better route to hosts, as after a failover or a join.
func improvable(t *ownership.Table, s *ownership.Shard, hosts []segue.NodeID) bool {
	return slices.ContainsFunc(Route(t, s, hosts), func(to segue.NodeID) bool {
		return t.Overlap(s.Owner, to) < t.Overlap(s.Owner, s.Assigned)
	})
}

// misdirected reports whether the move of a shard would weaken its protection, and can still take another route.
func misdirected(t *ownership.Table, s *ownership.Shard) bool {
	begun := s.Session.ID != 0 || s.Assigned == cmp.Or(s.Mirror.Node, s.AssignedMirror) // the table has no mirror during a switch

	return !begun && s.Cause != ownership.CauseStop && !protects(t, s, s.Assigned)
}

// Apart narrows the targets of a shard's move to the [Farthest] from its owner, unless the shard has a single copy.
func Apart(t *ownership.Table, s *ownership.Shard, hosts []segue.NodeID) []segue.NodeID {
	if single(s) {
		return hosts
	}

	return Farthest(t, s.Owner, hosts)
}

// Farthest returns the hosts that are least likely to fail together with a node.
func Farthest(t *ownership.Table, from segue.NodeID, hosts []segue.NodeID) []segue.NodeID {
	var best []segue.NodeID

	least := ownership.SameMachine

	for _, id := range hosts {
		switch overlap := t.Overlap(from, id); {
		case overlap < least:
			least, best = overlap, append(best[:0], id)
		case overlap == least:
			best = append(best, id)
		}
	}

	return best
}
