package cluster

import (
	"context"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/cluster/internal/succession"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// serveLeases handles [request.OpLeases] on the leader.
func (c *Cluster) serveLeases(context.Context, segue.NodeID, *struct{}) (*request.LeasesBody, error) {
	report, leads := c.leaseReport()
	if !leads {
		return nil, segue.ErrNoLeader
	}

	return report, nil
}

// leaseReport returns the members' leases, or false if this node is not the leader.
func (c *Cluster) leaseReport() (*request.LeasesBody, bool) {
	if !c.raft.IsLeader() {
		return nil, false
	}

	report := &request.LeasesBody{FenceAfter: c.cfg.FenceAfter.Milliseconds()}

	c.machine.View(func(t *ownership.Table) {
		t = c.profiles.annotate(t)
		ev := c.evidence(t)

		for _, m := range t.Members {
			if silent, heard := c.leases.Silence(&m, c.cfg.Clock()); heard && !m.Fenced {
				l := request.LeaseBody{Node: m.Node, Runs: c.leases.Leased(&m, c.cfg.Clock()), Silent: silent.Milliseconds()}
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

// countsOfAll handles [request.OpCounts] on the leader.
func (c *Cluster) countsOfAll(context.Context, segue.NodeID, *struct{}) (*request.CountsBody, error) {
	if !c.raft.IsLeader() {
		return nil, segue.ErrNoLeader
	}

	return &request.CountsBody{Shards: c.leases.reports.countsNow()}, nil
}
