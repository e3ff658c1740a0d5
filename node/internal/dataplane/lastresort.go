package dataplane

import (
	"slices"

	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/cluster/placement"
)

// LastResort reports whether a drain or rollout has assigned a shard to this node, and no other node could take it.
func (dp *Plane) LastResort() (last bool) {
	self, restricted := dp.Cluster.ID(), dp.Cluster.Restricted()

	dp.Cluster.Table(func(t *ownership.Table) {
		i := slices.IndexFunc(t.Shards, func(s ownership.Shard) bool { return s.Assigned == self && s.Cause != ownership.CauseNone })
		if i < 0 {
			return
		}

		draining := t.Members[t.Shards[i].Owner].Draining
		others := placement.Eligible(t, func(m *ownership.Member) bool {
			return m.Node != self && !m.Suspended && !restricted[m.Node].Declines() && (draining || m.Release == t.Members[self].Release)
		})
		last = len(others) == 0
	})

	return last
}
