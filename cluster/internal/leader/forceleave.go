package leader

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/membership"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/testkit/sabotage"
)

const forgetEvery = time.Second // interval between checks for dead members to remove

// ForceLeave fences and removes a dead node. State that only it held is lost. A node that is in contact with the
// leader or responds to it is refused with [segue.ErrRefused]. After an election, ForceLeave waits until the
// former leader's leases have expired.
func (s *Subsystem) ForceLeave(ctx context.Context, node segue.NodeID) error {
	var inc segue.Incarnation

	s.local.Machine.View(func(t *ownership.Table) { inc = t.Members[node].Inc })

	if inc == 0 {
		return fmt.Errorf("node %s is not a member: %w", node, segue.ErrNotFound)
	}

	for {
		err := error(segue.ErrNoLeader)
		if leader, led := s.local.Raft.Leader(); led {
			err = request.OpForceLeave.Tell(ctx, s.local, leader, &request.NodeBody{Node: node, Inc: inc})
		}

		if again := errors.Is(err, segue.ErrNoLeader) || errors.Is(err, segue.ErrRetry); !again || !clock.Pause(ctx, local.RetryPause) {
			if err != nil {
				return fmt.Errorf("force node %s to leave: %w", node, err)
			}

			break
		}
	}

	if err := s.local.Machine.Until(ctx, func(t *ownership.Table) bool { return !t.Live(node, inc) && !t.Awaited(node) }); err != nil {
		return fmt.Errorf("force node %s to leave: %w: %w", node, segue.ErrOutcomeUnknown, err)
	}

	return nil
}

// forceLeave handles [Subsystem.ForceLeave] on the leader. A node cannot serve after its lease has expired, so its
// death need not be confirmed.
func (s *Subsystem) forceLeave(ctx context.Context, _ segue.NodeID, b *request.NodeBody) error {
	var (
		m     ownership.Member
		known bool
	)

	s.local.Machine.View(func(t *ownership.Table) { m, known = t.Members[b.Node] })

	if !known || m.Inc != b.Inc {
		return fmt.Errorf("incarnation %d of node %s is no longer a member: %w", b.Inc, b.Node, segue.ErrRefused)
	}

	if !m.Fenced && !sabotage.Off(sabotage.Removal) {
		const advice = "stop it, and it leaves automatically"

		if silent, _ := s.live.Leases.Silence(&m, s.cfg.Clock()); s.live.Leases.Leased(&m, s.cfg.Clock()) {
			return fmt.Errorf("%s is alive (last contact %v ago): %s: %w", m.Name, silent.Round(time.Millisecond), advice, segue.ErrRefused)
		}

		if status, err := s.local.StatusOf(ctx, m.Node); err == nil && status.Start == m.Start {
			return fmt.Errorf("%s is alive and responding: %s: %w", m.Name, advice, segue.ErrRefused)
		}

		if partner, found := s.live.Leases.SilentPartner(&m, s.cfg.Lease, s.cfg.FenceAfter); found {
			return fmt.Errorf("%s is in a handoff with %s, which is silent too, and together they may still acknowledge writes: "+
				"try again after %v of silence: %w", m.Name, partner, s.cfg.FenceAfter, segue.ErrRefused)
		}
	}

	if !m.Fenced {
		if err := s.live.Leases.Evict(&m, s.cfg.Clock()); err != nil {
			return err
		}
	}

	if err := s.abandon(ctx, &m); err != nil {
		return err
	}

	s.leaveMu.Lock()
	defer s.leaveMu.Unlock()

	s.leaving[m.Node] = time.Now()

	return nil
}

// forget removes the dead members that are no longer needed.
func (w *work) forget(t *ownership.Table) []ownership.Command {
	if time.Since(w.forgot) < forgetEvery {
		return nil
	}

	w.forgot = time.Now()
	maps.DeleteFunc(w.fenced, func(id segue.NodeID, _ time.Time) bool { return !t.Members[id].Fenced })
	maps.DeleteFunc(w.met, func(id segue.NodeID, m sighting) bool { return t.Members[id].Inc != m.inc })
	w.live.Leases.ForgetLeavers(t)

	var cmds []ownership.Command

	for _, m := range membership.Forgotten(t, w.local.Votes, w.sinceFence) {
		w.cfg.Logger.Info("removing a dead node", "node", m.Name, "id", m.Node, "incarnation", m.Inc)
		cmds = append(cmds, ownership.Leave{Node: m.Node, Inc: m.Inc})
	}

	return cmds
}
