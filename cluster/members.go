package cluster

import (
	"context"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/cluster/fitness"
	"github.com/segue-cluster/segue/internal/cluster/membership"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// surveyTimeout limits a request to the leader for leases or process counts.
const surveyTimeout = time.Second

// Members returns every node known to gossip, Raft or the table, from local information.
// Leases are included only on the leader.
func (c *Cluster) Members() []membership.Member {
	if report, leads := c.live.LeaseReport(); leads {
		return c.membersWith(report)
	}

	return c.membersWith(nil)
}

// Survey is [Cluster.Members] with the leases, which it requests from the leader. If there is
// no response within a second, they are omitted.
func (c *Cluster) Survey(ctx context.Context) []membership.Member {
	leader, ok := c.local.Raft.Leader()
	if !ok || leader == c.local.ID {
		return c.Members()
	}

	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()

	report, err := request.OpLeases.Ask(ctx, c.local, leader, &struct{}{})
	if err != nil {
		c.cfg.Logger.DebugContext(ctx, "failed to get lease status from the leader", "err", err)

		return c.membersWith(nil)
	}

	return c.membersWith(&report)
}

func (c *Cluster) membersWith(report *request.LeasesBody) []membership.Member {
	v := membership.View{
		Now: time.Now(), Gossip: c.local.Gossip.Members(), Troubles: c.local.Gossip.Troubles(), Voters: map[segue.NodeID]bool{},
		Relayed: c.Relayed(),
	}

	if servers, _, err := c.local.Raft.Servers(); err == nil {
		for _, s := range servers {
			v.Voters[s.ID] = s.Voter
		}
	}

	v.Leader, _ = c.local.Raft.Leader()

	reported := c.live.Restricted()

	if report != nil {
		clear(reported)

		v.FenceAfter = time.Duration(report.FenceAfter) * time.Millisecond
		v.Leases = map[segue.NodeID]membership.Lease{}

		for _, l := range report.Leases {
			v.Leases[l.Node] = membership.Lease{Runs: l.Runs, Awaited: l.Awaited, Silent: time.Duration(l.Silent) * time.Millisecond}

			if l.Profile != nil {
				reported[l.Node] = *l.Profile
			}
		}
	}

	var list []membership.Member

	c.local.Machine.View(func(t *ownership.Table) {
		v.Table = c.local.Located(t).WithProfiles(reported)
		list = membership.List(&v)
	})

	return list
}

// Relayed returns the nodes that this node could not dial directly in the last two minutes, and reached through
// another peer instead.
func (c *Cluster) Relayed() []segue.NodeID { return c.local.Transport.Relayed() }

// Leader returns the leader as known to this node, and the term.
func (c *Cluster) Leader() (segue.NodeID, uint64, bool) {
	id, ok := c.local.Raft.Leader()

	return id, c.local.Raft.Term(), ok
}

// SettledLeader is [Cluster.Leader] for reports: it waits up to a second for a leadership transfer to end.
func (c *Cluster) SettledLeader() (segue.NodeID, uint64, bool) {
	id, ok := c.local.Raft.SettledLeader()

	return id, c.local.Raft.Term(), ok
}

// Belongs reports whether this node belongs to a formed cluster, even if it has restarted and
// not rejoined yet.
func (c *Cluster) Belongs() bool {
	id, _ := c.local.Cluster()

	return id != ownership.ClusterID{}
}

// Counts returns the number of processes by node. A voter has them from its last lease
// renewal. Other nodes ask the leader, and return none if there is no response within a
// second.
func (c *Cluster) Counts(ctx context.Context) map[segue.NodeID]uint64 {
	if grant := c.local.LastGrant.Load(); grant != nil && c.local.Votes(c.local.ID) {
		return c.byNode(grant.Shards) // empty if this node has only just become a voter
	}

	leader, ok := c.local.Raft.Leader()
	if !ok {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()

	all, err := request.OpCounts.Ask(ctx, c.local, leader, &struct{}{})
	if err != nil {
		c.cfg.Logger.DebugContext(ctx, "failed to get process counts from the leader", "err", err)
	}

	return c.byNode(all.Shards)
}

// byNode adds up the processes of shards by their owners.
func (c *Cluster) byNode(shards []request.CountBody) map[segue.NodeID]uint64 {
	byNode := map[segue.NodeID]uint64{}

	c.local.Machine.View(func(t *ownership.Table) {
		for _, n := range shards {
			if s := t.At(n.Shard); s != nil {
				byNode[s.Owner] += n.Processes
			}
		}
	})

	return byNode
}

// Restricted returns the profiles of the members that should not receive shards if others can, as of the last lease renewal.
func (c *Cluster) Restricted() map[segue.NodeID]ownership.Profile { return c.live.Restricted() }

// Judge calls f with this node's judge of fitness, and the table that it needs. It must not be called within [Cluster.Table].
func (c *Cluster) Judge(f func(j *fitness.Judge, t *ownership.Table)) { c.live.Judge(f) }

// Suspects delivers the silent members about which this node, as the leader, needs hearings for [fitness.Judge.Heard].
func (c *Cluster) Suspects() <-chan ownership.Member { return c.live.Suspects() }

// Parked returns the sum of [ownership.Profile].Parked over the cluster, as of this node's
// last lease renewal.
func (c *Cluster) Parked() int {
	if grant := c.local.LastGrant.Load(); grant != nil {
		return grant.Parked
	}

	return 0
}

// Located returns a view of t that tells which failure domains nodes share.
func (c *Cluster) Located(t *ownership.Table) *ownership.Table { return c.local.Located(t) }
