package cluster

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/history"
	"github.com/segue-cluster/segue/cluster/membership"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/cluster/placement"
	"github.com/segue-cluster/segue/cluster/rollout"
	"github.com/segue-cluster/segue/internal/clock"
)

const (
	dutyEvery   = 50 * time.Millisecond // between two looks at the table, if nothing wakes the leader
	dutyTimeout = 5 * time.Second       // for one proposal of the leader
	placeAfter  = 5 * time.Second       // that the first node with processes waits for as many as formed the cluster
	maxDuties   = 64                    // proposals about dead owners at a time
)

// leadWhenElected does the leader's work whenever this node leads, until ctx is
// done.
func (c *Cluster) leadWhenElected(ctx context.Context) {
	for {
		changed := c.raft.LeaderChanged()

		if c.raft.IsLeader() {
			c.lead(ctx)
		}

		c.refreshMeta()

		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// lead does the leader's work until this node does not lead any more.
func (c *Cluster) lead(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	stop := make(chan struct{})

	go func() {
		defer close(stop)
		c.whileLeading(ctx)
		cancel()
	}()

	defer func() { <-stop }()

	// Everything that a former leader did must be known before anything is
	// decided.
	if err := c.raft.Barrier(ctx); err != nil {
		return
	}

	c.leases.lead(c.told.Load())
	defer c.leases.resign()

	c.cfg.Logger.InfoContext(ctx, "this node is now the leader", "term", c.raft.Term())
	c.refreshMeta()

	c.forgetLeavers()

	var voting sync.WaitGroup

	voting.Go(func() { newVotersWork(c).run(ctx) })

	defer voting.Wait()
	defer cancel()

	w := &work{c: c, fenced: map[segue.NodeID]time.Time{}, met: map[segue.NodeID]meeting{}, orphans: map[segue.ShardID]orphanWatch{}}
	tick := time.NewTicker(dutyEvery)

	defer tick.Stop()

	for {
		changed := c.machine.Changed()
		w.duties(ctx)

		select {
		case <-changed:
			if !clock.Pause(ctx, dutyEvery/10) { // let a burst of entries pass
				return
			}
		case <-c.wakeDuties:
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// whileLeading returns when this node does not lead any more.
func (c *Cluster) whileLeading(ctx context.Context) {
	for {
		changed := c.raft.LeaderChanged()

		if !c.raft.IsLeader() {
			return
		}

		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// work is what a leader keeps in mind between two looks at the table.
type work struct {
	c      *Cluster
	hosted time.Time                  // when this leader saw a node that hosts first
	fenced map[segue.NodeID]time.Time // when this leader saw the fence first
	forgot time.Time                  // the last look for dead members to forget
	handed time.Time                  // the last try to let another voter lead

	confirmed bool // the log says that this node leads

	reported *ownership.Rollout // as the log of this node last told it, nil at first

	looks   int // at the table
	met     map[segue.NodeID]meeting
	endings map[segue.SessionID]ending

	orphans map[segue.ShardID]orphanWatch
	blocked segue.SessionID // the last that was logged as blocking a shard
}

// meeting is when this leader saw a start of a member first.
type meeting struct {
	inc segue.Incarnation
	at  time.Time
}

// duties looks at the table once and proposes what follows from it. What a
// proposal changes is seen at the next look.
func (w *work) duties(ctx context.Context) {
	var (
		cmds         []ownership.Command
		deaf, formed bool
	)

	w.c.machine.View(func(t *ownership.Table) {
		deaf, formed = w.deaf(t), t.Formed()

		if formed && !deaf {
			w.report(t)
			cmds = w.decide(w.c.profiles.annotate(t))
		}
	})

	if !formed {
		w.writeGenesis(ctx)
	}

	if deaf && time.Since(w.handed) > handOverEvery {
		w.handed = time.Now()
		w.c.handOver(ctx)
	}

	var group sync.WaitGroup
	defer group.Wait()

	slots := make(chan struct{}, maxDuties)

	for _, cmd := range cmds {
		// Calls wait for each shard of a dead owner: those entries share a write.
		if t := cmd.Type(); t != ownership.TypeRecover && t != ownership.TypeReassign {
			w.propose(ctx, cmd)

			continue
		}

		slots <- struct{}{}

		group.Go(func() {
			w.propose(ctx, cmd)
			<-slots
		})
	}
}

func (w *work) propose(ctx context.Context, cmd ownership.Command) {
	ctx, cancel := context.WithTimeout(ctx, dutyTimeout)
	defer cancel()

	r, err := w.submit(ctx, cmd)
	if err == nil {
		err = r.Err()
	}

	if err != nil && ctx.Err() == nil && cmd != history.Mark() {
		w.c.cfg.Logger.WarnContext(ctx, "the leader's proposal had no effect", "command", cmd.Type(), "err", err)
	}
}

// submit forwards a command to a later leader, unless it rests on what this one has heard.
func (w *work) submit(ctx context.Context, cmd ownership.Command) (ownership.Result, error) {
	if mark, ok := cmd.(ownership.Drain); ok {
		return w.proposeMark(ctx, mark)
	}

	if t := cmd.Type(); t == ownership.TypeFence || t == ownership.TypeSuspend {
		return w.c.proposeAsLeader(ctx, cmd)
	}

	return w.c.Propose(ctx, cmd)
}

// decide lists the commands that follow from the table and from what the leader
// knows about nodes. It counts by the clock of the leases.
func (w *work) decide(t *ownership.Table) []ownership.Command {
	w.looks++

	if !w.confirmed && t.Members[w.c.id].Start == w.c.start {
		w.confirmed = true

		return []ownership.Command{history.Mark()}
	}

	absent := w.succeed(t)
	if len(absent.Fences) > 0 {
		return absent.Fences
	}

	if cmds := w.suspend(t); len(cmds) > 0 {
		return cmds
	}

	if len(absent.Transfers) > 0 {
		return absent.Transfers
	}

	if cmds := w.place(t); len(cmds) > 0 {
		return cmds
	}

	if cmds := placement.Redirect(t); len(cmds) > 0 {
		return cmds
	}

	now := w.c.phase.now(w.c.cfg.Clock())

	if cmds := rollout.Judge(t, w.c.cfg.Judgement(), now); len(cmds) > 0 {
		return cmds
	}

	if cmds := w.spare(t, rollout.Step(t, now)); len(cmds) > 0 {
		return cmds
	}

	if cmds := w.spare(t, w.drain(t)); len(cmds) > 0 {
		return cmds
	}

	if cmds := placement.Reunite(t); len(cmds) > 0 {
		return cmds
	}

	if cmds := w.spare(t, placement.Mirrors(t, w.mirrored(t))); len(cmds) > 0 {
		return cmds
	}

	if cmds := w.spare(t, placement.Balance(t, w.settled)); len(cmds) > 0 {
		return cmds
	}

	return append(w.dismiss(t), w.forget(t)...)
}

// settled reports whether a member was there for long enough to be given shards of
// others that are well. One that starts, fails and starts again would lose them.
func (w *work) settled(m *ownership.Member) bool {
	if w.met[m.Node].inc != m.Inc {
		w.met[m.Node] = meeting{m.Inc, time.Now()}
	}

	return time.Since(w.met[m.Node].at) >= w.c.cfg.BalanceAfter
}

// dismiss lets go of the nodes that asked for it and that raft does without.
func (w *work) dismiss(t *ownership.Table) []ownership.Command {
	var cmds []ownership.Command

	for id := range w.c.leavers() {
		if m, member := t.Members[id]; member && !w.c.inRaft(id) && !membership.Needed(t, id) {
			cmds = append(cmds, ownership.Leave{Node: id, Inc: m.Inc})
		}
	}

	return cmds
}

// sinceFence returns how long ago this leader saw that a node is fenced.
func (w *work) sinceFence(id segue.NodeID) time.Duration {
	if _, ok := w.fenced[id]; !ok {
		w.fenced[id] = time.Now()
	}

	return time.Since(w.fenced[id])
}

// place gives the shards of a new cluster to the nodes that are there first.
func (w *work) place(t *ownership.Table) []ownership.Command {
	if !slices.ContainsFunc(t.Shards, func(s ownership.Shard) bool { return s.Owner.IsZero() }) {
		return nil
	}

	hosts := w.c.firstOwners(t)
	if w.hosted.IsZero() && len(hosts) > 0 {
		w.hosted = time.Now()
	}

	if len(hosts) < int(t.Expect) && time.Since(w.hosted) < placeAfter {
		return nil
	}

	return placement.Place(t, hosts)
}

// drain moves shards off the nodes that give theirs away.
func (w *work) drain(t *ownership.Table) []ownership.Command {
	var cmds []ownership.Command

	for _, id := range sorted(t.Members) {
		if m := t.Members[id]; !halfReserved(t, &m) {
			cmds = append(cmds, placement.Drain(t, id)...)
		}
	}

	return cmds
}

func sorted(members map[segue.NodeID]ownership.Member) []segue.NodeID {
	return slices.SortedFunc(maps.Keys(members), func(a, b segue.NodeID) int { return slices.Compare(a[:], b[:]) })
}
