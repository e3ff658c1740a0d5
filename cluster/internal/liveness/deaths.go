package liveness

import (
	"context"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/deathwatch"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// deathEvery is the interval between checks of the liveness locks of the nodes on this machine. A liveness lock is
// a file lock that a node holds for as long as it runs.
const deathEvery = 200 * time.Millisecond

// watchDeaths reports the deaths of nodes on this machine to the leader, until ctx is done. Only a liveness lock is proof: a firewall or
// a proxy can refuse connections to a node that still serves, and a lock file can be missing while its node runs.
func (s *Subsystem) watchDeaths(ctx context.Context) {
	if !s.local.Locks.Held() {
		return
	}

	boot := deathwatch.BootID()
	tick := time.NewTicker(deathEvery)

	defer tick.Stop()

	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}

		var here []request.NodeBody

		s.local.Machine.View(func(t *ownership.Table) {
			for id, m := range t.Members {
				if id != s.local.ID && m.Host == boot && !m.Fenced {
					here = append(here, request.NodeBody{Node: id, Inc: m.Inc, Start: m.Start})
				}
			}
		})

		for _, m := range here {
			if s.local.IsDead(ctx, &m) {
				s.certify(ctx, &m)
			}
		}
	}
}

func (s *Subsystem) certify(ctx context.Context, m *request.NodeBody) {
	elector{s}.replaceDead(ctx, m)

	leader, ok := s.local.Raft.Leader()
	if !ok || leader == m.Node {
		return // retried once a new leader is elected
	}

	ctx, cancel := context.WithTimeout(ctx, local.AskTimeout)
	defer cancel()

	if err := request.OpCertify.Tell(ctx, s.local, leader, m); err != nil {
		s.cfg.Logger.DebugContext(ctx, "failed to confirm a peer's death", "node", m.Node, "err", err)
	}
}

// recordDeath handles [request.OpCertify] on the leader.
func (s *Subsystem) recordDeath(_ context.Context, _ segue.NodeID, b *request.NodeBody) error {
	defer local.Wake(s.Changed)

	return s.Leases.Certify(b.Node, b.Inc)
}

// recordRestart handles [request.OpRestarted] on the leader.
func (s *Subsystem) recordRestart(_ context.Context, _ segue.NodeID, b *request.NodeBody) (*struct{}, error) {
	s.Leases.Superseded(b.Node, b.Inc)

	return &struct{}{}, nil
}
