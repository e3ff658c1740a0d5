package joinleave

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/cluster/internal/stopstate"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/membership"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// ErrNobody is returned by [Subsystem.Leave] when no node can take this node's shards, so that
// leaving would lose them.
var ErrNobody = errors.New("no other node can take over")

const (
	leaveEvery = 100 * time.Millisecond // interval between requests to leave
	aloneAfter = 2 * time.Second        // how long Leave keeps trying while all other nodes are gone or stopping

)

// Leave hands off all of this node's shards and its vote, and waits until it is neither a
// member nor in the Raft configuration. It takes as long as the handoffs do. After it returns
// nil, the node can be stopped. A node that is restarting first rejoins and regains its shards.
func (s *Subsystem) Leave(ctx context.Context) error { return s.LeaveAfter(ctx, func() {}) }

// LeaveAfter is [Subsystem.Leave] with a function that runs when the drain has succeeded or
// failed, while this node can still propose commands.
func (s *Subsystem) LeaveAfter(ctx context.Context, drainEnded func()) error {
	if err := s.regain(ctx); err != nil {
		return fmt.Errorf("leave: %w", err)
	}

	inc := s.local.Inc()
	if inc == 0 {
		return nil
	}

	s.local.Stop.Apply(stopstate.Leave)
	s.local.RefreshMeta()

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	var beside sync.WaitGroup

	beside.Go(func() { s.watchForOthers(ctx, cancel) })
	beside.Go(func() { s.handOn(ctx) })

	defer beside.Wait()
	defer cancel(nil)

	if err := s.leave(ctx, inc, drainEnded); err != nil {
		if errors.Is(err, ErrNobody) || errors.Is(context.Cause(ctx), ErrNobody) {
			return ErrNobody
		}

		return fmt.Errorf("leave: %w", err)
	}

	s.local.Machine.Stop() // no more entries will arrive, so release the callers that wait for one

	return nil
}

// Guide returns a node with a current table, for use after this node has left and stopped
// receiving the log. It is zero before that, or if there is none.
func (s *Subsystem) Guide() (guide segue.NodeID) {
	if !s.local.Machine.Stopped() {
		return guide
	}

	// Only gossip stays current. The choice is random, so that a retry can avoid a node that is gone or hosts nothing.
	members := s.local.Gossip.Members()
	for _, i := range rand.Perm(len(members)) {
		if m := &members[i]; m.Meta.Node != s.local.ID && m.Status.Live() {
			guide = m.Meta.Node

			if !m.Meta.Flags.Has(gossip.FlagStopping) {
				break
			}
		}
	}

	return guide
}

// leave drains this node, and then repeats its request to leave until it has been removed.
func (s *Subsystem) leave(ctx context.Context, inc segue.Incarnation, drainEnded func()) error {
	mark := ownership.Drain{Node: s.local.ID, Inc: inc, On: true}

	marked, err := s.local.Propose(ctx, mark)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithCancel(ctx)

	var keeping sync.WaitGroup
	defer keeping.Wait()
	defer cancel()

	keeping.Go(func() { keepMark(ctx, s.local, mark, marked.Index) })

	s.local.RefreshMeta()

	err = s.drained(ctx)
	drainEnded()
	if err != nil {
		return err
	}

	s.local.Stop.Apply(stopstate.Drained)

	for began := time.Now(); ; {
		why := s.askToLeave(ctx, inc)

		switch {
		case why == nil:
			return nil
		case !s.memberStays() && !s.expectsPeer():
			return ErrNobody
		}

		if !clock.Pause(ctx, local.EagerPause(began, leaveEvery)) {
			return why
		}
	}
}

// watchForOthers cancels the leave with [ErrNobody] once all other nodes have been gone or stopping for
// aloneAfter. Without them there may never be a leader again.
func (s *Subsystem) watchForOthers(ctx context.Context, cancel context.CancelCauseFunc) {
	began := time.Now()
	last := began
	led := began
	told := false

	for clock.Pause(ctx, leaveEvery) {
		if _, ok := s.local.Raft.Leader(); ok {
			led, told = time.Now(), false
		} else if !told && time.Since(led) > s.local.ElectionLimit() {
			told = true

			s.cfg.Logger.WarnContext(ctx, "no leader; cannot hand off shards",
				"next", "restore the other voters, or wait for --drain-timeout to write a checkpoint; SIGQUIT loses the state")
		}

		// Just after startup gossip may not have found any peer, so the table is consulted too.
		unmet := !s.local.Gossip.Joined() && time.Since(began) < s.cfg.FenceAfter

		if s.cfg.AwaitsSuccessor() || s.othersStay() || (unmet && s.memberStays()) {
			last = time.Now()
		} else if time.Since(last) > aloneAfter {
			cancel(ErrNobody)
		}
	}
}

// handOn gives peers the shards and quarantined processes that the drain fails to move, until ctx is done. The
// peers park the processes that they cannot decode.
func (s *Subsystem) handOn(ctx context.Context) {
	for clock.Pause(ctx, leaveEvery) {
		var cmds []ownership.Command

		s.local.Machine.View(func(t *ownership.Table) {
			if t.Members[s.local.ID].Draining {
				cmds = placement.HandOn(s.local.Located(t).WithProfiles(s.live.Restricted()), s.local.ID)
			}
		})

		if len(cmds) > 0 {
			s.cfg.Logger.WarnContext(ctx,
				"parking state at nodes that may not be able to read it; it returns when a node that can read it joins")
		}

		for _, cmd := range cmds {
			if _, err := s.local.Propose(ctx, cmd); err != nil {
				return // ctx is done
			}
		}
	}
}

// othersStay reports whether gossip knows a peer that is not stopping. A member that failed recently counts,
// because it may only be partitioned, unless it is draining and so could take no shards on its return.
func (s *Subsystem) othersStay() bool {
	members := map[segue.NodeID]bool{}

	s.local.Machine.View(func(t *ownership.Table) {
		for id, m := range t.Members {
			members[id] = !m.Fenced && !m.Draining
		}
	})

	return slices.ContainsFunc(s.local.Gossip.Members(), func(m gossip.Member) bool {
		return stays(&m, members[m.Node], s.cfg.FenceAfter)
	})
}

// stays reports whether a peer is expected to keep running. A peer that gossip recently marked as failed may only
// be partitioned. It counts only if the table lists it as a member, because a node that left for good also looks
// failed if gossip missed its announcement.
func stays(m *gossip.Member, member bool, fenceAfter time.Duration) bool {
	stopping := m.Meta.Flags&(gossip.FlagStopping|gossip.FlagLeaving) != 0 || m.Status == gossip.StatusLeaving
	back := member && m.Status == gossip.StatusFailed && time.Since(m.Since) < fenceAfter

	return !m.Self && !stopping && (m.Status.Live() || back)
}

// askToLeave sends one request to leave. It returns nil if this node has been removed, or else the reason why not.
func (s *Subsystem) askToLeave(ctx context.Context, inc segue.Incarnation) error {
	leader, err := s.local.FindLeader(ctx)
	if err != nil {
		return err
	}

	r, err := request.OpLeave.Ask(ctx, s.local, leader, &request.NodeBody{Node: s.local.ID, Inc: inc})
	if err != nil {
		return err
	}

	if !r.Gone {
		return errors.New(r.Why)
	}

	return nil
}

// memberStays reports whether the table has another member that is neither fenced nor draining.
func (s *Subsystem) memberStays() (stays bool) {
	s.local.Machine.View(func(t *ownership.Table) { stays = local.StaysBeside(t, s.local.ID) })

	return stays
}

// expectsPeer reports whether this node awaits a successor, or gossip sees a node that has just started or
// restarted, and has not joined yet.
func (s *Subsystem) expectsPeer() bool {
	if s.cfg.AwaitsSuccessor() {
		return true
	}

	starts := map[segue.NodeID]uint64{}

	s.local.Machine.View(func(t *ownership.Table) {
		for id, m := range t.Members {
			starts[id] = m.Start
		}
	})

	return slices.ContainsFunc(s.local.Gossip.Members(), func(m gossip.Member) bool {
		return comes(&m, starts[m.Node], s.cfg.FenceAfter)
	})
}

// comes reports whether a peer is expected to join. The argument start is its start token in the table, 0 for
// none. A peer that has not joined within the given time is no longer expected.
func comes(m *gossip.Member, start uint64, within time.Duration) bool {
	return stays(m, false, 0) && m.Start != start && time.Since(m.Since) < within
}

// drained waits until this node owns and mirrors nothing and no session concerns
// it.
func (s *Subsystem) drained(ctx context.Context) error {
	for {
		nobody := false

		err := s.local.Machine.Until(ctx, func(t *ownership.Table) bool {
			needed := membership.Needed(t, s.local.ID)
			nobody = needed && len(placement.Eligible(t, placement.Any)) == 0

			return nobody || !needed
		})

		switch {
		case err != nil:
			return fmt.Errorf("drain: %w", err)
		case !nobody:
			return nil
		case !s.expectsPeer():
			return ErrNobody
		}

		if !clock.Pause(ctx, leaveEvery) {
			return fmt.Errorf("drain: %w", context.Cause(ctx))
		}
	}
}

// keepMark marks a leaving node as draining again if the mark is cleared after the given log index. The leader can
// clear it, because it cannot tell the node's own mark from that of an unfinished reservation.
func keepMark(ctx context.Context, log notes.Log, mark ownership.Drain, index uint64) {
	removed := func(t *ownership.Table) bool {
		return t.Index >= index && t.Serves(mark.Node, mark.Inc) && !t.Members[mark.Node].Draining
	}

	if log.Until(ctx, removed) == nil {
		_, _ = log.Propose(ctx, mark) // Propose retries until ctx is done, which Cluster.Leave reports itself
	}
}
