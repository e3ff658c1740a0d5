package leader

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/lease"
	"github.com/segue-cluster/segue/cluster/internal/liveness"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/succession"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// prepareJoin removes the obstacles to a Join that earlier incarnations left. It runs on the leader.
func (s *Subsystem) prepareJoin(ctx context.Context, req *ownership.Join) error {
	if s.local.Member(req.Node).Start == req.Start {
		return nil // a repeated request
	}

	s.local.Machine.View(func(t *ownership.Table) {
		s.live.Absences.Update(t, req.Node, func(a *liveness.Absence) { a.Rejoining, a.Displaced = time.Now(), true })
	})

	s.leaveMu.Lock()
	delete(s.leaving, req.Node)
	s.leaveMu.Unlock()

	if err := s.prepareRestart(ctx, req); err != nil {
		return err
	}

	if err := s.awaitOwners(ctx, req); err != nil {
		return err
	}

	if err := s.awaitLearners(req); err != nil {
		return err
	}

	return s.freeName(ctx, req)
}

// rejoins reports whether a member's node has restarted and has asked to join within the last lease period.
func (s *Subsystem) rejoins(m *ownership.Member) bool {
	return time.Since(s.live.Absences.Of(m).Rejoining) < s.cfg.Lease
}

// freeName fences the member that holds the name that req asks for, and reserves its shards, if that incarnation
// has evidently ended: its node is rejoining, or the requester has its address. Otherwise two nodes that restart
// with each other's names would each wait for the other's name to become free.
func (s *Subsystem) freeName(ctx context.Context, req *ownership.Join) error {
	holder := s.nameHolder(req)
	if !holder.Durable || (s.live.Leases.Leased(&holder, s.cfg.Clock()) && !s.live.Absences.Of(&holder).Checkpointed) {
		return nil
	}

	var displaced, early bool

	s.local.Machine.View(func(t *ownership.Table) {
		ev := s.live.Evidence(t)
		displaced = holder.Addrs.Gossip == req.Addrs.Gossip && succession.Reserves(t, ev, holder.Node)
		early = succession.OwnerInDoubt(t, ev, holder.Node, ev.Members[holder.Node].Checkpointed)
	})

	// The previous holder of a reused address may still be running, with a lease from a former leader.
	displaced = displaced && (s.live.Absences.Of(&holder).Checkpointed || !s.live.Leases.MayServe(&holder, s.cfg.Clock()))

	if !displaced && !s.rejoins(&holder) {
		return nil
	}

	if early {
		return fmt.Errorf("checking whether the owners that %s mirrored are running: %w", holder.Name, segue.ErrRetry)
	}

	if !holder.Draining && !s.live.Absences.Of(&holder).Checkpointed { // it has crashed
		if err := notes.Reserving.Of(holder.Inc).Set(ctx, s.local, true); err != nil {
			return err
		}
	}

	return s.enact(ctx, func(t *ownership.Table) []ownership.Command {
		if !t.Live(holder.Node, holder.Inc) {
			return nil
		}

		s.live.Absences.Update(t, holder.Node, func(a *liveness.Absence) { a.Displaced = true })

		return s.await(t, &holder, "another node took its name")
	})
}

// prepareRestart refuses the Join of a restarted member that still owns durable shards but now has another type of
// store, or none. It runs on the leader.
func (s *Subsystem) prepareRestart(ctx context.Context, req *ownership.Join) error {
	if !s.live.Leases.Leading() { // a new leader's table may not show the previous incarnation yet
		return segue.ErrNoLeader
	}

	if former := s.local.Member(req.Node); former.Storage == ownership.StorageNone {
		return nil
	}

	if err := s.live.ConfirmTable(ctx); err != nil { // wait until the table shows the previous incarnation's last proposals
		return err
	}

	var refusal error

	s.local.Machine.View(func(t *ownership.Table) {
		if former := t.Members[req.Node]; former.Storage != ownership.StorageOf(req.Start) && t.Owns(req.Node) {
			refusal = fmt.Errorf("%s still owns durable shards, but was started without their store; "+
				"restart it with its former durability settings: %w", req.Name, segue.ErrUnsupported)
		}
	})

	return refusal
}

// awaitOwners delays the Join of a restarted mirror until each owner that it mirrored has renewed its lease or
// been suspended. The Join ends the mirroring, and the mirror's copy on disk can replace the owner's only if
// the log shows that the owner stopped serving first; see [succession.MirroredOwners]. An owner that is itself
// rejoining has ended, and is suspended at once. This check runs on the leader.
func (s *Subsystem) awaitOwners(ctx context.Context, req *ownership.Join) (wait error) {
	former := s.local.Member(req.Node)
	_, asked := s.live.Leases.Restarting(&former, req.Start, s.cfg.Clock())

	err := s.enact(ctx, func(t *ownership.Table) (cmds []ownership.Command) {
		for _, owner := range succession.MirroredOwners(t, req.Node, s.live.Absences.Of(&former).Checkpointed) {
			switch known := s.live.EvidenceOf(&owner); {
			case s.live.Leases.RenewedSince(&owner, asked) && !known.Withdrawn:
			case s.rejoins(&owner):
				cmds = append(cmds, succession.Suspension(&owner, succession.Aborts(t, owner.Node, &known))...)
			default:
				wait = fmt.Errorf("checking whether %s, whose shards this node mirrored, is running: %w", owner.Name, segue.ErrRetry)
			}
		}

		return cmds
	})

	return cmp.Or(err, wait)
}

// awaitLearners delays the Join of a restarted owner, which would abort its pairings, until each of their targets has
// had the time to commit; see [succession.Learners]. It waits for at most one lease, and runs on the leader.
func (s *Subsystem) awaitLearners(req *ownership.Join) (wait error) {
	former := s.local.Member(req.Node)

	_, asked := s.live.Leases.Restarting(&former, req.Start, s.cfg.Clock())
	if former.Fenced || former.Storage != ownership.StorageLocal || time.Duration(s.cfg.Clock()-asked) > s.cfg.Lease {
		return nil
	}

	s.local.Machine.View(func(t *ownership.Table) {
		for _, target := range succession.Learners(t, req.Node) {
			if !s.live.Leases.RenewedSince(&target, asked+int64(lease.RenewEvery)) && !s.rejoins(&target) {
				wait = fmt.Errorf("checking whether %s has a newer copy of this node's shards: %w", target.Name, segue.ErrRetry)
			}
		}
	})

	return wait
}

// twinWait is how long the leader delays a restarted node's Join to see whether its previous incarnation still
// runs. It covers four renewals and their latency, because a machine may be busy, and a node that is mistaken for
// dead loses its state.
const twinWait = 4*lease.RenewEvery + 4*liveness.GrantEvery

// twin refuses a Join while an earlier incarnation of the same node still renews its lease, which means that the
// data directory was copied. It runs on the leader.
func (s *Subsystem) twin(req ownership.Join) error {
	var m ownership.Member

	s.local.Machine.View(func(t *ownership.Table) { m = t.Members[req.Node] })

	if m.Node.IsZero() || m.Start == req.Start || m.Fenced {
		return nil
	}

	heard, first := s.live.Leases.Restarting(&m, req.Start, s.cfg.Clock())

	switch {
	case first == 0:
		return segue.ErrNoLeader
	case heard > first+int64(lease.RenewEvery): // the margin excludes a renewal that was in flight when its sender crashed
		return local.TwinError(&m)
	case heard > 0 && time.Duration(s.cfg.Clock()-first) < twinWait, s.mayServeElsewhere(&m, &req):
		return fmt.Errorf("checking whether the previous incarnation of node %s has exited: %w", req.Node, segue.ErrRetry)
	}

	return nil
}

// mayServeElsewhere reports whether member m may still be serving at an address other than the one in the join request.
// A member that is cut off sends no renewals, so only the expiry of its lease proves that it has stopped.
func (s *Subsystem) mayServeElsewhere(m *ownership.Member, req *ownership.Join) bool {
	if !m.Hosting || m.Suspended || m.Addrs.Gossip == req.Addrs.Gossip || s.live.Absences.Of(m).Checkpointed {
		return false
	}

	// A restart of all nodes does not wait: no earlier run is left, and the first leader knows of no lease.
	survivors := slices.ContainsFunc(s.local.Gossip.Members(), func(g gossip.Member) bool {
		return g.Status.Live() && s.local.Remembered.Members[g.Node].Start == g.Start
	})
	recent := s.live.Leases.Inherited.Load() || s.live.Leases.RenewedSince(m, 0)

	return (survivors || recent) && s.live.Leases.MayServe(m, s.cfg.Clock())
}
