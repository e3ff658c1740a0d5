package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/membership"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/testkit/sabotage"
)

const (
	removalEvery = time.Second     // interval between checks for a leader
	removalAfter = 4 * time.Second // time without a leader before peers are asked; longer than an election
	forgetEvery  = time.Second     // interval between checks for dead members to remove
)

// watchRemoval detects that this node was fenced during a partition. The log cannot show that, because a node
// removed from Raft's configuration receives no more entries. After removalAfter without a leader, it therefore
// finds the leader through its peers and asks. While a leader is known, lease renewals reveal a fence.
func (c *Cluster) watchRemoval(ctx context.Context) {
	last := time.Now()

	for clock.Pause(ctx, removalEvery) {
		if _, led := c.raft.Leader(); led || c.inc.Load() == 0 || c.stop.Load().MayBeGone() {
			last = time.Now()
		}

		if time.Since(last) < removalAfter {
			continue
		}

		if c.removed(c.stillMember(ctx)) {
			return
		}
	}
}

// removed stops this node, and reports true, if err is the leader's response that it was fenced.
func (c *Cluster) removed(err error) bool {
	if answer := new(remoteError); !errors.As(err, &answer) || !errors.Is(answer, segue.ErrFenced) || c.stop.Load().MayBeGone() {
		return false
	}

	c.onFatal(fmt.Errorf("node %s, incarnation %d, was fenced by the cluster while it was partitioned: %w",
		c.id, c.inc.Load(), segue.ErrFenced))

	return true
}

// stillMember asks the leader whether this node is a member. Only an error that matches [segue.ErrFenced] means
// that it is not.
func (c *Cluster) stillMember(ctx context.Context) error {
	ctx, cancel := c.withCommits(ctx, 5*askTimeout, 1)
	defer cancel()

	leader, err := c.findLeader(ctx)
	if err != nil {
		return err
	}

	return opMember.tell(ctx, c, leader, &nodeBody{Node: c.id, Inc: c.Inc()})
}

var opMember = bareOp[nodeBody]{code: codeMember}

// member returns an error that matches [segue.ErrFenced] if an incarnation is not a live member. It runs on the
// leader.
func (c *Cluster) member(ctx context.Context, _ segue.NodeID, b *nodeBody) error {
	if err := c.confirmTable(ctx); err != nil {
		return err
	}

	live := false
	c.machine.View(func(t *ownership.Table) { live = t.Live(b.Node, b.Inc) })
	if !live {
		return fmt.Errorf("node %s, incarnation %d: %w", b.Node, b.Inc, segue.ErrFenced)
	}

	return nil
}

// ForceLeave fences and removes a dead node. State that only it held is lost. A node that is in contact with the
// leader or responds to it is refused with [segue.ErrRefused]. After an election, ForceLeave waits until the
// former leader's leases have expired.
func (c *Cluster) ForceLeave(ctx context.Context, node segue.NodeID) error {
	var inc segue.Incarnation

	c.machine.View(func(t *ownership.Table) { inc = t.Members[node].Inc })

	if inc == 0 {
		return fmt.Errorf("node %s is not a member: %w", node, segue.ErrNotFound)
	}

	for {
		err := error(segue.ErrNoLeader)
		if leader, led := c.raft.Leader(); led {
			err = opForceLeave.tell(ctx, c, leader, &nodeBody{Node: node, Inc: inc})
		}

		if again := errors.Is(err, segue.ErrNoLeader) || errors.Is(err, segue.ErrRetry); !again || !clock.Pause(ctx, retryPause) {
			if err != nil {
				return fmt.Errorf("force node %s to leave: %w", node, err)
			}

			break
		}
	}

	if err := c.machine.Until(ctx, func(t *ownership.Table) bool { return !t.Live(node, inc) && !t.Awaited(node) }); err != nil {
		return fmt.Errorf("force node %s to leave: %w: %w", node, segue.ErrOutcomeUnknown, err)
	}

	return nil
}

var opForceLeave = bareOp[nodeBody]{code: codeForceLeave}

// forceLeave handles [Cluster.ForceLeave] on the leader. A node cannot serve after its lease has expired, so its
// death need not be confirmed.
func (c *Cluster) forceLeave(ctx context.Context, _ segue.NodeID, b *nodeBody) error {
	var (
		m     ownership.Member
		known bool
	)

	c.machine.View(func(t *ownership.Table) { m, known = t.Members[b.Node] })

	if !known || m.Inc != b.Inc {
		return fmt.Errorf("incarnation %d of node %s is no longer a member: %w", b.Inc, b.Node, segue.ErrRefused)
	}

	if !m.Fenced && !sabotage.Off(sabotage.Removal) {
		const advice = "stop it, and it leaves automatically"

		if silent, _ := c.leases.Silence(&m, c.cfg.Clock()); c.leases.Leased(&m, c.cfg.Clock()) {
			return fmt.Errorf("%s is alive (last contact %v ago): %s: %w", m.Name, silent.Round(time.Millisecond), advice, segue.ErrRefused)
		}

		if s, err := c.statusOf(ctx, m.Node); err == nil && s.Start == m.Start {
			return fmt.Errorf("%s is alive and responding: %s: %w", m.Name, advice, segue.ErrRefused)
		}

		if partner, found := c.leases.silentPartner(&m, c.cfg.Lease, c.cfg.FenceAfter); found {
			return fmt.Errorf("%s is in a handoff with %s, which is silent too, and together they may still acknowledge writes: "+
				"try again after %v of silence: %w", m.Name, partner, c.cfg.FenceAfter, segue.ErrRefused)
		}
	}

	if !m.Fenced {
		if err := c.leases.Evict(&m, c.cfg.Clock()); err != nil {
			return err
		}
	}

	if err := c.abandon(ctx, &m); err != nil {
		return err
	}

	c.leaveMu.Lock()
	defer c.leaveMu.Unlock()

	c.leaving[m.Node] = time.Now()

	return nil
}

// silentPartner names a silent node that has an open handoff with m. Even without a lease, the source of a handoff
// answers calls to the processes that it has cut over, until it has been silent for fenceAfter.
func (l *leases) silentPartner(m *ownership.Member, length, fenceAfter time.Duration) (name string, found bool) {
	if silent, _ := l.Silence(m, l.now()); silent >= fenceAfter || l.Dead(m) {
		return "", false
	}

	l.view(func(t *ownership.Table) {
		for _, row := range t.All() {
			s := row.Session
			if s.Pair || (s.FromInc != m.Inc && s.ToInc != m.Inc) || !t.Live(s.From, s.FromInc) || !t.Live(s.To, s.ToInc) {
				continue
			}

			partner := t.Members[s.From]
			if s.From == m.Node {
				partner = t.Members[s.To]
			}

			// The partner must also have renewed recently, because if it was cut off together with m, its lease can
			// outlast m's.
			if !l.Leased(&partner, l.now()) || !l.RenewedSince(&partner, l.now()-int64(length/2)) {
				name, found = partner.Name, true
			}
		}
	})

	return name, found
}

// forget removes the dead members that are no longer needed.
func (w *work) forget(t *ownership.Table) []ownership.Command {
	if time.Since(w.forgot) < forgetEvery {
		return nil
	}

	w.forgot = time.Now()
	maps.DeleteFunc(w.fenced, func(id segue.NodeID, _ time.Time) bool { return !t.Members[id].Fenced })
	maps.DeleteFunc(w.met, func(id segue.NodeID, m sighting) bool { return t.Members[id].Inc != m.inc })
	w.c.leases.forget(t)

	var cmds []ownership.Command

	for _, m := range membership.Forgotten(t, w.c.votes, w.sinceFence) {
		w.c.cfg.Logger.Info("removing a dead node", "node", m.Name, "id", m.Node, "incarnation", m.Inc)
		cmds = append(cmds, ownership.Leave{Node: m.Node, Inc: m.Inc})
	}

	return cmds
}
