package leader

import (
	"context"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/liveness"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/cluster/internal/succession"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
)

const reasonCheckpoint = "stopped with a checkpoint"

// checkpointed handles [request.OpCheckpointed] on the leader.
func (s *Subsystem) checkpointed(ctx context.Context, _ segue.NodeID, b *request.NodeBody) error {
	if err := s.live.ConfirmTable(ctx); err != nil {
		return err
	}

	votes := s.local.Votes(b.Node)

	return s.enact(ctx, func(t *ownership.Table) []ownership.Command {
		m := t.Members[b.Node]
		if !t.Live(b.Node, b.Inc) || s.live.Absences.Of(&m).Abandoned {
			return nil
		}

		s.live.Absences.Update(t, b.Node, func(a *liveness.Absence) { a.Checkpointed = true })
		cmds := succession.EndHandoffs(t, b.Node)

		// Fencing the node now records in the table that it is awaited, so that later leaders also wait for it.
		// A node that has restarted since is not fenced, and two more cases put the fence off. A voter that is not
		// suspended, or is in contact, may still be waiting for another node to take over its vote. And if no other host has a
		// lease, all hosts may be stopping, and none could take over a shard.
		others := placement.Hosts(t, func(h *ownership.Member) bool { return h.Node != b.Node && s.live.Leases.Leased(h, s.cfg.Clock()) })
		resigning := votes && (!m.Suspended || s.live.Leases.InContact(&m, s.cfg.Clock()))

		if m.Start == b.Start && !resigning && len(others) > 0 && !succession.OwnerInDoubt(t, s.live.Evidence(t), b.Node, true) {
			cmds = append(cmds, s.await(t, &m, reasonCheckpoint)...)
		}

		return cmds
	})
}

// await returns the commands that fence a member and reserve its shards for its return, and logs a warning if
// there are any.
func (s *Subsystem) await(t *ownership.Table, m *ownership.Member, reason string) []ownership.Command {
	cmds := t.Await(m.Node, reason)
	if len(cmds) > 0 {
		s.logReservation(m, reason)
	}

	return cmds
}

func (s *Subsystem) logReservation(m *ownership.Member, reason string) {
	s.cfg.Logger.Warn("reserving the shards of a stopped node until it returns",
		"node", m.Name, "incarnation", m.Inc, "because", reason, "next", ownership.AwaitAdvice(m.Node))
}

// abandon records an operator's decision not to wait for a member. It runs on the leader.
func (s *Subsystem) abandon(ctx context.Context, m *ownership.Member) error {
	return s.enact(ctx, func(t *ownership.Table) []ownership.Command {
		if t.Members[m.Node].Inc != m.Inc {
			return nil
		}

		s.live.Absences.Update(t, m.Node, func(a *liveness.Absence) { a.Abandoned = true })

		if !t.Awaited(m.Node) {
			return nil
		}

		return t.Abandon(m.Node, "")
	})
}
