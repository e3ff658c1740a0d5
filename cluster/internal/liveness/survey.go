package liveness

import (
	"context"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/cluster/internal/succession"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// serveLeases handles [request.OpLeases] on the leader.
func (s *Subsystem) serveLeases(context.Context, segue.NodeID, *struct{}) (*request.LeasesBody, error) {
	report, leads := s.LeaseReport()
	if !leads {
		return nil, segue.ErrNoLeader
	}

	return report, nil
}

// LeaseReport returns the members' leases, or false if this node is not the leader.
func (s *Subsystem) LeaseReport() (*request.LeasesBody, bool) {
	if !s.local.Raft.IsLeader() {
		return nil, false
	}

	report := &request.LeasesBody{FenceAfter: s.cfg.FenceAfter.Milliseconds()}

	s.local.Machine.View(func(t *ownership.Table) {
		t = s.Profiles.Annotate(t)
		ev := s.Evidence(t)

		for _, m := range t.Members {
			if silent, heard := s.Leases.Silence(&m, s.cfg.Clock()); heard && !m.Fenced {
				l := request.LeaseBody{Node: m.Node, Runs: s.Leases.Leased(&m, s.cfg.Clock()), Silent: silent.Milliseconds()}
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
func (s *Subsystem) countsOfAll(context.Context, segue.NodeID, *struct{}) (*request.CountsBody, error) {
	if !s.local.Raft.IsLeader() {
		return nil, segue.ErrNoLeader
	}

	return &request.CountsBody{Shards: s.Leases.Reports.countsNow()}, nil
}
