package cluster

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/lease"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// Absent returns the members that the table allows to serve, but that are not serving as far as this node can
// tell: their incarnation is not running or has no lease. The table shows such a failure only after the lease has
// expired, and not at all while the leader cannot commit entries. The result is for reporting only.
func (c *Cluster) Absent() map[segue.NodeID]bool {
	running := map[uint64]bool{} // by start token

	for _, m := range c.local.Gossip.Members() {
		running[m.Start] = m.Status.Live()
	}

	running[c.local.Start] = c.local.Leased()
	leads := c.local.Raft.IsLeader()
	absent := map[segue.NodeID]bool{}

	c.local.Machine.View(func(t *ownership.Table) {
		for id, m := range t.Members {
			// On the leader, a recent lease renewal overrides gossip, which can mistake a live node for failed.
			heard := leads && id != c.local.ID && c.live.Leases.RenewedSince(&m, c.cfg.Clock()-int64(lease.MaxListenGap))

			// The log can announce a new member before gossip does.
			live, announced := running[m.Start]
			arriving := !announced && running[c.local.Start] && m.Inc > t.Members[c.local.ID].Inc

			if t.Serves(id, m.Inc) && !live && !heard && !arriving {
				absent[id] = true
			}
		}
	})

	return absent
}

// StalledPeers returns the other members that wait for their disks. Gossip carries this, because a stall can leave
// the cluster without a leader.
func (c *Cluster) StalledPeers() []segue.NodeName {
	var names []segue.NodeName

	for _, m := range c.local.Gossip.Members() {
		if local.InCluster(m) && m.Meta.Flags.Has(gossip.FlagDiskStalled) {
			names = append(names, m.Name)
		}
	}

	return names
}

// MirrorCounts counts the shards that need a mirror, by whether another node has every acknowledged write. That
// node may be a standby that the table does not list as the mirror yet. The result is for reporting only.
// A sole host needs no mirror.
func (c *Cluster) MirrorCounts() (mirrored, unmirrored int) {
	c.local.Machine.View(func(t *ownership.Table) {
		if t.HasSoleHost() {
			return
		}

		for i := range t.Shards {
			switch s := &t.Shards[i]; {
			case s.AssignedMirror.IsZero():
			case s.Mirror.Session != 0, c.local.Machine.Switching(segue.ShardID(i)):
				mirrored++
			default:
				unmirrored++
			}
		}
	})

	return mirrored, unmirrored
}
