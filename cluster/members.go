package cluster

import (
	"context"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/succession"
	"github.com/segue-cluster/segue/internal/cluster/membership"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// surveyTimeout limits a request to the leader for leases or process counts.
const surveyTimeout = time.Second

// Members returns every node known to gossip, Raft or the table, from local information.
// Leases are included only on the leader.
func (c *Cluster) Members() []membership.Member {
	if report, leads := c.leaseReport(); leads {
		return c.membersWith(report)
	}

	return c.membersWith(nil)
}

// Survey is [Cluster.Members] with the leases, which it requests from the leader. If there is
// no response within a second, they are omitted.
func (c *Cluster) Survey(ctx context.Context) []membership.Member {
	leader, ok := c.raft.Leader()
	if !ok || leader == c.id {
		return c.Members()
	}

	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()

	report, err := opLeases.ask(ctx, c, leader, &struct{}{})
	if err != nil {
		c.cfg.Logger.DebugContext(ctx, "failed to get lease status from the leader", "err", err)

		return c.membersWith(nil)
	}

	return c.membersWith(&report)
}

func (c *Cluster) membersWith(report *leasesBody) []membership.Member {
	v := membership.View{
		Now: time.Now(), Gossip: c.gossip.Members(), Troubles: c.gossip.Troubles(), Voters: map[segue.NodeID]bool{},
		Relayed: c.Relayed(),
	}

	if servers, _, err := c.raft.Servers(); err == nil {
		for _, s := range servers {
			v.Voters[s.ID] = s.Voter
		}
	}

	v.Leader, _ = c.raft.Leader()

	reported := c.Restricted()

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

	c.machine.View(func(t *ownership.Table) {
		v.Table = t.WithProfiles(reported)
		list = membership.List(&v)
	})

	return list
}

// Relayed returns the nodes that this node could not dial directly in the last two minutes, and reached through
// another peer instead.
func (c *Cluster) Relayed() []segue.NodeID { return c.transport.Relayed() }

var opLeases = op[struct{}, leasesBody]{code: codeLeases, decode: ignoreBody}

// serveLeases handles opLeases on the leader.
func (c *Cluster) serveLeases(context.Context, segue.NodeID, *struct{}) (*leasesBody, error) {
	report, leads := c.leaseReport()
	if !leads {
		return nil, segue.ErrNoLeader
	}

	return report, nil
}

// leaseReport returns the members' leases, or false if this node is not the leader.
func (c *Cluster) leaseReport() (*leasesBody, bool) {
	if !c.raft.IsLeader() {
		return nil, false
	}

	report := &leasesBody{FenceAfter: c.cfg.FenceAfter.Milliseconds()}

	c.machine.View(func(t *ownership.Table) {
		t = c.profiles.annotate(t)
		ev := c.evidence(t)

		for _, m := range t.Members {
			if silent, heard := c.leases.Silence(&m, c.cfg.Clock()); heard && !m.Fenced {
				l := leaseBody{Node: m.Node, Runs: c.leases.Leased(&m, c.cfg.Clock()), Silent: silent.Milliseconds()}
				l.Awaited = !l.Runs && succession.Reserves(t, ev, m.Node)

				if p, ok := t.Profiles[m.Node]; ok {
					l.Profile = &p
				}

				report.Leases = append(report.Leases, l)
			}
		}
	})

	return report, true
}

// Leader returns the leader as known to this node, and the term.
func (c *Cluster) Leader() (segue.NodeID, uint64, bool) {
	id, ok := c.raft.Leader()

	return id, c.raft.Term(), ok
}

// SettledLeader is [Cluster.Leader] for reports: it waits up to a second for a leadership transfer to end.
func (c *Cluster) SettledLeader() (segue.NodeID, uint64, bool) {
	id, ok := c.raft.SettledLeader()

	return id, c.raft.Term(), ok
}

// Joined reports whether this incarnation is a member.
func (c *Cluster) Joined() bool { return c.inc.Load() != 0 }

// Belongs reports whether this node belongs to a formed cluster, even if it has restarted and
// not rejoined yet.
func (c *Cluster) Belongs() bool {
	id, _ := c.identityOfCluster()

	return id != ownership.ClusterID{}
}

// Counts returns the number of processes by node. A voter has them from its last lease
// renewal. Other nodes ask the leader, and return none if there is no response within a
// second.
func (c *Cluster) Counts(ctx context.Context) map[segue.NodeID]uint64 {
	if grant := c.lastGrant.Load(); grant != nil && c.votes(c.id) {
		return c.byNode(grant.Shards) // empty if this node has only just become a voter
	}

	leader, ok := c.raft.Leader()
	if !ok {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()

	all, err := opCounts.ask(ctx, c, leader, &struct{}{})
	if err != nil {
		c.cfg.Logger.DebugContext(ctx, "failed to get process counts from the leader", "err", err)
	}

	return c.byNode(all.Shards)
}

var opCounts = op[struct{}, countsBody]{code: codeCounts, decode: ignoreBody}

// countsOfAll handles opCounts on the leader.
func (c *Cluster) countsOfAll(context.Context, segue.NodeID, *struct{}) (*countsBody, error) {
	if !c.raft.IsLeader() {
		return nil, segue.ErrNoLeader
	}

	return &countsBody{Shards: c.leases.reports.countsNow()}, nil
}

// byNode adds up the processes of shards by their owners.
func (c *Cluster) byNode(shards []countBody) map[segue.NodeID]uint64 {
	byNode := map[segue.NodeID]uint64{}

	c.machine.View(func(t *ownership.Table) {
		for _, n := range shards {
			if s := t.At(n.Shard); s != nil {
				byNode[s.Owner] += n.Processes
			}
		}
	})

	return byNode
}

var opRenew = op[renewBody, grantBody]{code: codeRenew}

// grantFor handles opRenew on the leader. A voter also receives the process counts, which it needs
// if it becomes the leader.
func (c *Cluster) grantFor(ctx context.Context, to segue.NodeID, b *renewBody) (*grantBody, error) {
	if c.absences.of(new(c.record(to))).displaced {
		if err := c.confirmTable(ctx); err != nil {
			return nil, err
		}
	}

	after, err := c.leases.renew(ctx, to, b)
	if err != nil {
		return nil, err
	}

	if c.leases.justElected() {
		wake(c.wakeDuties) // takeovers and new mirrors wait for the first reports
	}

	g := &grantBody{After: after, FenceAfter: c.cfg.FenceAfter.Milliseconds(), Restricted: c.restrictedMembers(), Time: c.cfg.Time.Read()}
	g.SlowestWrite, g.Yield = c.disks.slowest.Load(), c.yieldOf(to, b.Counts)
	c.machine.View(func(t *ownership.Table) { g.Parked = c.profiles.parked(t) })

	if c.votes(to) {
		g.Shards = c.leases.reports.countsNow()
	}

	if !c.raft.Configured(to) {
		c.machine.View(func(t *ownership.Table) { g.Applied = t.Index })
	}

	return g, nil
}
