package cluster

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/succession"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

const (
	relayEvery = time.Second // interval between reports of the checkpoints that gossip announced

	reasonCheckpoint = "stopped with a checkpoint"
)

// An absence is what a leader has been told about an incarnation that is ending.
type absence struct {
	inc          segue.Incarnation
	checkpointed bool      // its state is in its data directory
	reserved     bool      // its shards are not to be reassigned while the node is away
	abandoned    bool      // an operator decided not to wait for it
	rejoining    time.Time // when the restarted node last asked to join

	// displaced is set if a joining node may end the incarnation although its lease was not revoked. Its renewals then
	// wait for the entries in flight.
	displaced bool
}

// absences holds a leader's absences, one per member.
type absences struct {
	mu     sync.Mutex // guards the field below
	byNode map[segue.NodeID]absence
}

func (a *absences) of(m *ownership.Member) absence {
	a.mu.Lock()
	defer a.mu.Unlock()

	if known := a.byNode[m.Node]; known.inc == m.Inc {
		return known
	}

	return absence{}
}

// update changes the absence of a member, and drops those of former incarnations.
func (a *absences) update(t *ownership.Table, node segue.NodeID, change func(*absence)) {
	a.mu.Lock()
	defer a.mu.Unlock()

	m, member := t.Members[node]
	if !member {
		return
	}

	if a.byNode == nil {
		a.byNode = map[segue.NodeID]absence{}
	}

	maps.DeleteFunc(a.byNode, func(id segue.NodeID, known absence) bool { return t.Members[id].Inc != known.inc })

	known := a.byNode[node]
	known.inc = m.Inc
	change(&known)
	a.byNode[node] = known
}

// relayCheckpoints reports to the leader each member whose checkpoint gossip announced,
// until the table records it. There may have been no leader when that member stopped.
func (c *Cluster) relayCheckpoints(ctx context.Context) {
	for clock.Pause(ctx, relayEvery) {
		leader, led := c.raft.Leader()
		if !led {
			continue
		}

		for _, g := range c.gossip.Members() {
			if g.Self || !g.Meta.Flags.Has(gossip.FlagCheckpointed) {
				continue
			}

			if m := c.record(g.Node); m.Start == g.Start && !m.Fenced {
				if err := c.reportCheckpoint(ctx, leader, &nodeBody{Node: m.Node, Inc: m.Inc, Start: m.Start}); err != nil {
					c.cfg.Logger.DebugContext(ctx, "failed to report a checkpoint", "node", m.Name, "err", err)
				}
			}
		}
	}
}

// record returns a node's entry in the table, the zero Member if it has none.
func (c *Cluster) record(node segue.NodeID) (m ownership.Member) {
	c.machine.View(func(t *ownership.Table) { m = t.Members[node] })

	return m
}

// reportCheckpoint tells the leader that incarnation b.Inc has written a checkpoint. The field b.Start is that
// node's latest start token, as far as this node knows.
func (c *Cluster) reportCheckpoint(ctx context.Context, leader segue.NodeID, b *nodeBody) error {
	ctx, cancel := c.withCommits(ctx, dutyTimeout, fenceCommits)
	defer cancel()

	return opCheckpointed.tell(ctx, c, leader, b)
}

var opCheckpointed = bareOp[nodeBody]{code: codeCheckpointed}

// checkpointed handles opCheckpointed on the leader.
func (c *Cluster) checkpointed(ctx context.Context, _ segue.NodeID, b *nodeBody) error {
	if err := c.confirmTable(ctx); err != nil {
		return err
	}

	votes := c.votes(b.Node)

	return c.enact(ctx, func(t *ownership.Table) []ownership.Command {
		m := t.Members[b.Node]
		if !t.Live(b.Node, b.Inc) || c.absences.of(&m).abandoned {
			return nil
		}

		c.absences.update(t, b.Node, func(a *absence) { a.checkpointed = true })
		cmds := succession.EndHandoffs(t, b.Node)

		// Fencing the node now records in the table that it is awaited, so that later leaders also wait for it.
		// A node that has restarted since is not fenced, and two more cases put the fence off. A voter that is not
		// suspended, or is in contact, may still be waiting for another node to take over its vote. And if no other host has a
		// lease, all hosts may be stopping, and none could take over a shard.
		others := placement.Hosts(t, func(h *ownership.Member) bool { return h.Node != b.Node && c.leases.Leased(h, c.cfg.Clock()) })
		resigning := votes && (!m.Suspended || c.leases.InContact(&m, c.cfg.Clock()))

		if m.Start == b.Start && !resigning && len(others) > 0 && !succession.OwnerInDoubt(t, c.evidence(t), b.Node, true) {
			cmds = append(cmds, c.await(t, &m, reasonCheckpoint)...)
		}

		return cmds
	})
}

// enact appends the commands that plan derives from the table, in order, and stops at the
// first that is not applied. It runs on the leader.
func (c *Cluster) enact(ctx context.Context, plan func(*ownership.Table) []ownership.Command) error {
	var cmds []ownership.Command

	c.machine.View(func(t *ownership.Table) { cmds = plan(t) })

	for _, cmd := range cmds {
		r, err := c.proposeAsLeader(ctx, cmd)
		if err != nil {
			return err
		}

		if err := r.Err(); err != nil && !notes.Carries(cmd) {
			return fmt.Errorf("%s: %s: %w", cmd.Type(), err.Error(), segue.ErrRetry)
		}
	}

	return nil
}

// await returns the commands that fence a member and reserve its shards for its return, and logs a warning if
// there are any.
func (c *Cluster) await(t *ownership.Table, m *ownership.Member, reason string) []ownership.Command {
	cmds := t.Await(m.Node, reason)
	if len(cmds) > 0 {
		c.logReservation(m, reason)
	}

	return cmds
}

func (c *Cluster) logReservation(m *ownership.Member, reason string) {
	c.cfg.Logger.Warn("reserving the shards of a stopped node until it returns",
		"node", m.Name, "incarnation", m.Inc, "because", reason, "next", ownership.AwaitAdvice(m.Node))
}

// rejoins reports whether a member's node has restarted and has asked to join within the last lease period.
func (c *Cluster) rejoins(m *ownership.Member) bool {
	return time.Since(c.absences.of(m).rejoining) < c.cfg.Lease
}

// freeName fences the member that holds the name that req asks for, and reserves its shards, if that incarnation
// has evidently ended: its node is rejoining, or the requester has its address. Otherwise two nodes that restart
// with each other's names would each wait for the other's name to become free.
func (c *Cluster) freeName(ctx context.Context, req *ownership.Join) error {
	holder := c.nameHolder(req)
	if !holder.Durable || (c.leases.Leased(&holder, c.cfg.Clock()) && !c.absences.of(&holder).checkpointed) {
		return nil
	}

	var displaced, early bool

	c.machine.View(func(t *ownership.Table) {
		ev := c.evidence(t)
		displaced = holder.Addrs.Gossip == req.Addrs.Gossip && succession.Reserves(t, ev, holder.Node)
		early = succession.OwnerInDoubt(t, ev, holder.Node, ev.Members[holder.Node].Checkpointed)
	})

	// The previous holder of a reused address may still be running, with a lease from a former leader.
	displaced = displaced && (c.absences.of(&holder).checkpointed || !c.leases.MayServe(&holder, c.cfg.Clock()))

	if !displaced && !c.rejoins(&holder) {
		return nil
	}

	if early {
		return fmt.Errorf("checking whether the owners that %s mirrored are running: %w", holder.Name, segue.ErrRetry)
	}

	if !holder.Draining && !c.absences.of(&holder).checkpointed { // it has crashed
		if err := notes.Reserving.Of(holder.Inc).Set(ctx, c, true); err != nil {
			return err
		}
	}

	return c.enact(ctx, func(t *ownership.Table) []ownership.Command {
		if !t.Live(holder.Node, holder.Inc) {
			return nil
		}

		c.absences.update(t, holder.Node, func(a *absence) { a.displaced = true })

		return c.await(t, &holder, "another node took its name")
	})
}

// prepareJoin removes the obstacles to a Join that earlier incarnations left. It runs on the leader.
func (c *Cluster) prepareJoin(ctx context.Context, req *ownership.Join) error {
	if c.record(req.Node).Start == req.Start {
		return nil // a repeated request
	}

	c.machine.View(func(t *ownership.Table) {
		c.absences.update(t, req.Node, func(a *absence) { a.rejoining, a.displaced = time.Now(), true })
	})

	c.leaveMu.Lock()
	delete(c.leaving, req.Node)
	c.leaveMu.Unlock()

	if err := c.prepareRestart(ctx, req); err != nil {
		return err
	}

	if err := c.awaitOwners(ctx, req); err != nil {
		return err
	}

	if err := c.awaitLearners(req); err != nil {
		return err
	}

	return c.freeName(ctx, req)
}

// abandon records an operator's decision not to wait for a member. It runs on the leader.
func (c *Cluster) abandon(ctx context.Context, m *ownership.Member) error {
	return c.enact(ctx, func(t *ownership.Table) []ownership.Command {
		if t.Members[m.Node].Inc != m.Inc {
			return nil
		}

		c.absences.update(t, m.Node, func(a *absence) { a.abandoned = true })

		if !t.Awaited(m.Node) {
			return nil
		}

		return t.Abandon(m.Node, "")
	})
}
