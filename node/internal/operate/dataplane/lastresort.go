package dataplane

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
)

// LastResort reports whether this node is assigned a copy that no other node could take: a shard of a drain or
// rollout, or the mirror of a shard that has none.
func (dp *Plane) LastResort() (last bool) {
	self, restricted := dp.Cluster.ID(), dp.Cluster.Restricted()

	dp.Cluster.Table(func(t *ownership.Table) {
		others := placement.Eligible(t, func(m *ownership.Member) bool {
			return m.Node != self && !m.Suspended && !restricted[m.Node].Declines()
		})
		hasPeer := slices.ContainsFunc(others, func(id segue.NodeID) bool { return t.Members[id].Release == t.Members[self].Release })

		last = slices.ContainsFunc(t.Shards, func(s ownership.Shard) bool {
			if s.Assigned == self && s.Cause != ownership.CauseNone {
				return len(others) == 0 || (!hasPeer && !t.Members[s.Owner].Draining)
			}

			return s.AssignedMirror == self && s.Mirror.Session == 0 &&
				!slices.ContainsFunc(others, func(id segue.NodeID) bool { return id != s.Owner })
		})
	})

	return last
}
