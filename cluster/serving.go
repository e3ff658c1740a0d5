package cluster

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
)

// Absent returns the members that the table allows to serve, but that are not serving as far as this node can
// tell: their incarnation is not running or has no lease. The table shows such a failure only after the lease has
// expired, and not at all while the leader cannot commit entries. The result is for reporting only.
func (c *Cluster) Absent() map[segue.NodeID]bool {
	running := map[uint64]bool{} // by start token

	for _, m := range c.gossip.Members() {
		running[m.Start] = m.Status.Live()
	}

	running[c.start] = c.Leased()
	leads := c.raft.IsLeader()
	absent := map[segue.NodeID]bool{}

	c.machine.View(func(t *ownership.Table) {
		for id, m := range t.Members {
			// On the leader, a recent lease renewal overrides gossip, which can mistake a live node for failed.
			heard := leads && id != c.id && c.leases.heardSince(&m, c.cfg.Clock()-int64(maxListenGap))

			if t.Serves(id, m.Inc) && !running[m.Start] && !heard {
				absent[id] = true
			}
		}
	})

	return absent
}
