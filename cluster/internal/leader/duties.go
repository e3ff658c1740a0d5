package leader

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/liveness"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/succession"
	"github.com/segue-cluster/segue/internal/cluster/history"
	"github.com/segue-cluster/segue/internal/cluster/membership"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

const (
	placeAfter = 5 * time.Second  // how long the first placement waits for the expected number of hosts
	shedEvery  = 10 * time.Second // interval between moves off nodes that are low on memory, so that readings can catch up
)

// work is the state that a leader keeps between its passes over the table.
type work struct {
	*Subsystem

	elected time.Time
	hosted  time.Time                  // since when this leader has seen a possible first owner
	fenced  map[segue.NodeID]time.Time // when this leader first saw each node fenced
	forgot  time.Time                  // the last check for dead members to remove
	handed  time.Time                  // the last attempt to transfer leadership

	declaredAt uint64 // the table's index when the failover times were last read

	shedAt     time.Time // when nodes that are low on memory were last checked
	shedRounds int
	mirrors    placement.MirrorBalancer

	confirmed bool // [history.Mark], the no-op that records a new leader in the log, was proposed

	reported *ownership.Rollout // the rollout state that was last logged, nil at first

	looks   int // number of passes over the table
	met     map[segue.NodeID]sighting
	endings map[segue.SessionID]ending

	orphans map[segue.ShardID]orphanWatch
	blocked segue.SessionID // the last session logged as keeping a shard from its restarted owner
}

// A sighting records when this leader first saw an incarnation.
type sighting struct {
	inc segue.Incarnation
	at  time.Time
}

// duties makes one pass over the table and proposes the resulting commands. The next pass sees their effects.
func (w *work) duties(ctx context.Context) {
	var (
		cmds                []ownership.Command
		partitioned, formed bool
	)

	w.local.Machine.View(func(t *ownership.Table) {
		if t.Index != w.declaredAt {
			w.declaredAt = t.Index
			w.live.Leases.Declare(liveness.DeclaredWaits(t))
		}

		partitioned, formed = w.partlyPartitioned(t), t.Formed()

		if formed && !partitioned {
			w.report(t)
			w.hearOlderMembers(t)
			cmds = w.decide(w.live.Profiles.Annotate(w.local.Located(t)))
		}
	})

	if !formed {
		w.writeGenesis(ctx)
	}

	w.resignIfUnfit(ctx, partitioned)

	var group sync.WaitGroup
	defer group.Wait()

	slots := make(chan struct{}, local.MaxDuties)

	for _, cmd := range cmds {
		// Calls are waiting for a dead owner's shards, so those commands are proposed concurrently and share a log
		// write.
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
	ctx, cancel := w.local.WithCommits(ctx, local.DutyTimeout, local.FenceCommits)
	defer cancel()

	r, err := w.submit(ctx, cmd)
	if err == nil && !notes.Carries(cmd) {
		err = r.Err()
	}

	if err != nil && ctx.Err() == nil && cmd != history.Mark() {
		w.cfg.Logger.WarnContext(ctx, "the leader's proposal had no effect", "command", cmd.Type(), "err", err)
	}
}

// submit proposes a command. If leadership has changed, the command is forwarded, unless it depends on this
// leader's own record of leases.
func (w *work) submit(ctx context.Context, cmd ownership.Command) (ownership.Result, error) {
	if mark, ok := cmd.(ownership.Drain); ok {
		return w.proposeMark(ctx, mark)
	}

	if t := cmd.Type(); t == ownership.TypeFence || t == ownership.TypeSuspend {
		return w.proposeAsLeader(ctx, cmd)
	}

	return w.local.Propose(ctx, cmd)
}

// decide returns the most urgent commands that follow from the table and the leader's knowledge of the nodes.
// Rollout phases are timed by Config.Clock, so that a jump of the wall clock cannot shorten them.
func (w *work) decide(t *ownership.Table) []ownership.Command {
	w.looks++

	if !w.confirmed && t.Members[w.local.ID].Start == w.local.Start {
		w.confirmed = true

		return []ownership.Command{history.Mark()}
	}

	if t.Level < ownership.MaxLevel { // the level of a new cluster, or of one that an earlier version formed
		return []ownership.Command{ownership.SetLevel{Level: ownership.MaxLevel}}
	}

	absent := w.succeed(t)
	if len(absent.Fences) > 0 {
		return absent.Fences
	}

	if cmds := w.suspend(t); len(cmds) > 0 {
		return cmds
	}

	if cmds := slices.Concat(succession.NoteRestores(t), absent.Notes, absent.Transfers); len(cmds) > 0 {
		return cmds
	}

	if cmds := w.place(t); len(cmds) > 0 || w.awaitsLocations(t) {
		return cmds
	}

	if cmds := placement.Redirect(t); len(cmds) > 0 {
		return cmds
	}

	if cmds := placement.Home(t); len(cmds) > 0 {
		return cmds
	}

	now := w.local.Phase.Now(w.cfg.Clock(), w.cfg.Time.Now())

	judgement := w.cfg.Judgement()
	judgement.Recent = time.Since(w.elected).Milliseconds() < rollout.NoDataTimeout

	if cmds := rollout.Judge(t, judgement, now); len(cmds) > 0 {
		return cmds
	}

	if cmds := w.deferUnmirroring(t, rollout.Step(extendBake(t, &judgement), now)); len(cmds) > 0 || w.gathering(t) {
		return cmds
	}

	if cmds := w.deferUnmirroring(t, w.drain(t)); len(cmds) > 0 {
		return cmds
	}

	if cmds := placement.Reunite(t); len(cmds) > 0 {
		return cmds
	}

	mirrored := w.mirrors.Keep(t, time.Now(), w.cfg.BalanceAfter, w.mirrored(t))
	if cmds := w.deferUnmirroring(t, placement.Mirrors(t, mirrored)); len(cmds) > 0 {
		return cmds
	}

	if cmds := w.deferUnmirroring(t, w.balance(t)); len(cmds) > 0 {
		return cmds
	}

	return append(w.dismiss(t), w.forget(t)...)
}

// balance moves shards away from nodes that are low on memory, or else evens out the numbers of shards, and then of mirrors.
func (w *work) balance(t *ownership.Table) []ownership.Command {
	if time.Since(w.shedAt) >= shedEvery {
		w.shedAt = time.Now()
		w.shedRounds++

		if cmds := placement.Shed(t, w.settled, w.shedRounds); len(cmds) > 0 {
			return cmds
		}
	}

	if cmds := placement.Balance(t, w.settled); len(cmds) > 0 {
		return cmds
	}

	return w.mirrors.Round(t, time.Now())
}

// awaitsLocations reports whether a host that this leader has just met has yet to report its profile. Until then it seems to
// share no failure domain with any node.
func (w *work) awaitsLocations(t *ownership.Table) bool {
	const patience = 2 * time.Second

	awaits := false

	for id, m := range t.Members {
		awaits = (w.known(&m) < patience && m.Hosting && t.Serves(id, m.Inc) && !t.Reported(id)) || awaits
	}

	return awaits && w.cfg.Profile != nil
}

// settled reports whether a member has been up long enough to take part in rebalancing. A node in a crash loop
// would lose the shards that it received.
func (w *work) settled(m *ownership.Member) bool { return w.known(m) >= w.cfg.BalanceAfter }

// known returns how long ago this leader first saw a member's incarnation.
func (w *work) known(m *ownership.Member) time.Duration {
	if w.met[m.Node].inc != m.Inc {
		w.met[m.Node] = sighting{m.Inc, time.Now()}
	}

	return time.Since(w.met[m.Node].at)
}

// dismiss returns a Leave for each member that asked to leave, is out of Raft's configuration and has no shards,
// mirrors or sessions left.
func (w *work) dismiss(t *ownership.Table) []ownership.Command {
	var cmds []ownership.Command

	for id := range w.leavers() {
		if m, member := t.Members[id]; member && !w.local.InRaft(id) && !membership.Needed(t, id) {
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

// place assigns the shards of a new cluster to its first hosts.
func (w *work) place(t *ownership.Table) []ownership.Command {
	if !slices.ContainsFunc(t.Shards, func(s ownership.Shard) bool { return s.Owner.IsZero() }) {
		return nil
	}

	hosts := w.firstOwners(t)
	if w.hosted.IsZero() || len(hosts) == 0 {
		w.hosted = time.Now()
	}

	// A host that still opens its store would get none of the first mirrors.
	opening := len(hosts) > 1 && slices.ContainsFunc(hosts, func(id segue.NodeID) bool { return t.Profiles[id].Unverified })

	if (len(hosts) < int(t.Expect) || opening || w.sharedStoreJoins(t)) && time.Since(w.hosted) < placeAfter {
		return nil
	}

	return placement.Place(t, hosts)
}

// drain moves shards off the draining nodes.
func (w *work) drain(t *ownership.Table) []ownership.Command {
	var cmds []ownership.Command

	for _, id := range local.SortedIDs(t.Members) {
		if m := t.Members[id]; !halfReserved(t, &m) {
			cmds = append(cmds, placement.Drain(t, id)...)
		}
	}

	return cmds
}
