//go:build scenarios

package swarm_test

import (
	"context"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
	"github.com/segue-cluster/segue/internal/testkit/probe"
	"github.com/segue-cluster/segue/node"
)

const (
	tripFence = 8 * time.Second
	lateBoot  = tripFence + 4*time.Second
	wayWithin = 45 * time.Second
)

var keeperRelease = release{version: 1, storage: noStore}

// A trip is the simulation of one route. The only voters are keepers, which host no processes, so any host may fail.
type trip struct {
	*world

	route   route
	table   reachTable
	keepers []*machine
	ledger  ledger

	firstProtected int      // serial of the first release with the route's store and mirrors
	target         *machine // the target of the handoff session, if the way needs one
	revision       segue.Revision
	stalls         []*stall
	holdingMove    *stall // the blocked turn that keeps a move open, or nil
	rewind         func() // returns the database to an earlier state
	struck         bool   // the interruption has begun
	arrived        bool   // the route's way has been taken

	nextStall atomic.Pointer[stall]
	cutovers  atomic.Int32 // counts the received frames that moved or copied processes
	takes     atomic.Int32 // counts those of them that carried a block

	mu       sync.Mutex
	triggers []trigger
}

// A signal is an event in a node: a probe or a received frame.
type signal struct {
	way   probe.Way
	node  segue.NodeID // the node that reached the probe
	frame handoff.FrameKind
	at    *machine // the machine that received the frame
}

// A trigger calls strike once, at the first signal that matches, before any simulated time passes.
type trigger struct {
	matches func(signal) bool
	strike  func(signal)
}

func travel(t *testing.T, rt route, table reachTable) {
	t.Helper()

	x := &trip{world: newWorld(t, rt.plan), route: rt, table: table}
	x.adjust, x.triggered = x.configure, make(chan func(), 8)
	x.step.disturbed = true

	defer x.report(rt, "reach")
	defer x.releaseStalls()
	unobserve := probe.Observe(func(way probe.Way, id segue.NodeID) { x.signal(signal{way: way, node: id}) })
	defer unobserve()

	voters := 1
	if chance(x.rand, 12) && rt.way.name != probe.Standby { // killDuringSwitch must read the leader's table
		voters = 3
	}

	x.keepers = x.provision(voters, keeperRelease)
	for _, m := range x.keepers {
		m.expect = len(x.keepers)
	}

	x.awaitReady(x.keepers...)

	for _, m := range x.keepers {
		m.expect = 0
	}

	if rt.way.name != probe.FirstPlacement {
		x.populate()
		x.enterLastingCondition()
		rt.way.prepare(x)
		x.enterPassingCondition()
	}

	x.notef("PROVOKE %s", rt.way.name)
	x.on(func(s signal) bool { return s.way == rt.way.name }, x.arrive)

	if rt.interruption == earlyFault {
		x.planEarlyFault()
	}

	rt.way.provoke(x)

	if !x.within(wayWithin, func() bool { return x.arrived || (rt.interruption == earlyFault && x.struck) }) {
		t.Logf("not reached: %v", rt)
	}

	x.heal()
	x.auditLedger()
	x.kill(0, x.machines...) // killing the nodes is cheaper than stopping them
}

func (x *trip) configure(m *machine, r *run, cfg *node.Config) {
	cfg.Kinds, cfg.FenceAfter = nil, tripFence

	if slices.Contains(x.keepers, m) {
		cfg.Checkpoint = false

		return
	}

	cfg.Kinds = x.tallyKinds(m.release)
	cfg.Trace.Came = func(_ segue.ShardID, kind handoff.FrameKind) {
		if kind == handoff.FrameTake {
			x.takes.Add(1)
		}

		if kind == handoff.FrameTake || kind == handoff.FrameFlip || kind == handoff.FrameSwapBack {
			x.cutovers.Add(1)
		}

		if !r.killed.Load() {
			x.signal(signal{frame: kind, at: m})
		}
	}
}

func (x *trip) partlyDurable() bool { return x.route.way.name == probe.Checkpoint && x.route.durable() }

func (x *trip) on(matches func(signal) bool, strike func(signal)) {
	x.mu.Lock()
	defer x.mu.Unlock()

	x.triggers = append(x.triggers, trigger{matches, strike})
}

func (x *trip) signal(s signal) {
	x.mu.Lock()
	defer x.mu.Unlock()

	x.triggers = slices.DeleteFunc(x.triggers, func(t trigger) bool {
		due := t.matches(s)
		if due {
			x.triggered <- func() { t.strike(s) }
		}

		return due
	})
}

// arrive records in the table that a node has taken the route's way, and then injects the route's kill or stop, if any.
func (x *trip) arrive(s signal) {
	x.arrived = true

	if x.route.interruption != earlyFault {
		x.table[cell{s.way, x.route.condition}]++
	}

	m := x.machineOf(s.node)
	x.notef("REACHED %s on %v", s.way, m)

	if how := x.route.interruption; m != nil && m.run != nil && (how == byKill || how == byStop) {
		x.table[cell{s.way, how}]++
		x.interrupt(how, pick(x.rand, []*machine{m}, []*machine{m}, x.hosts())...)
	}
}

// planEarlyFault schedules a stop or kill of hosts before the way is taken: at a random frame, during an open move, or, if the
// way waits for fencing, shortly before the fencing timeout expires.
func (x *trip) planEarlyFault() {
	if x.Shards > 1 {
		x.moveHalf()
	}

	if x.route.way.waitsForFence {
		x.after(tripFence-upTo(x.rand, 4*time.Second), func() { x.interrupt(pick(x.rand, byStop, byStop, byKill), x.hosts()...) })

		return
	}

	if x.holdingMove != nil && chance(x.rand, 75) {
		x.lag(x.owner())
		x.interrupt(byStop, x.hosts()...)
		x.sleep(upTo(x.rand, 2*slowLatency))

		return
	}

	left := x.rand.IntN(8)

	x.on(func(s signal) bool {
		left--

		return left < 0 && s.at != nil
	}, func(s signal) {
		x.interrupt(pick(x.rand, byStop, byStop, byKill), pick(x.rand, []*machine{s.at}, x.hosts())...)
	})
}

// lag delays everything that the keepers send to a machine, so that it acts on an outdated log.
func (x *trip) lag(m *machine) {
	ip := func(m *machine) netip.Addr { return netip.MustParseAddrPort(x.cluster.Addr(m.name)).Addr() }
	slow, keepers := ip(m), map[netip.Addr]bool{}

	for _, k := range x.keepers {
		keepers[ip(k)] = true
	}

	x.notef("the log of %s lags", m)
	memnet.Of(x.cluster).Delay(func(from, to netip.Addr) time.Duration {
		switch {
		case from == to:
			return 0
		case to == slow && keepers[from]:
			return 4 * slowLatency
		}

		return x.Latency
	})
}

func (x *trip) interrupt(how column, group ...*machine) {
	x.struck = true

	if how == byKill {
		x.riskVolatile(x.ledger.addresses()...)
		x.powerOff(group...)
	} else {
		x.terminate(group...)
	}
}

// absence draws the time for which a machine stays down.
func (x *trip) absence() time.Duration {
	return pick(x.rand, 200*time.Millisecond, 200*time.Millisecond, 2*time.Second, lateBoot)
}

func (x *trip) powerOff(group ...*machine) {
	for _, m := range group {
		x.crash(x.absence(), m)
	}
}

// terminate sends SIGTERM to a group of nodes. Once all have exited, each restarts after a delay of its own.
func (x *trip) terminate(group ...*machine) {
	group = slices.DeleteFunc(slices.Clone(group), func(m *machine) bool { return m.run == nil || m.run.stopping })
	x.notef("stop %v", group)

	for _, m := range group {
		m.enabled, m.run.stopping = false, true
		m.run.Terminate()
	}

	if x.route.condition == hung {
		x.riskVolatile(subject)
	}

	if x.holdingMove != nil {
		x.after(upTo(x.rand, pick(x.rand, 100*time.Millisecond, 1500*time.Millisecond)), x.holdingMove.release)
	}

	// If the stop precedes the return of holdMove, holdingMove is still nil, so the straggler is released here. Only the condition
	// hung may block a turn throughout a stop.
	for _, s := range x.stalls {
		if s.address == straggler && x.holdingMove == nil {
			x.after(5*time.Second, s.release)
		}
	}

	x.restartWhenDown(group, time.Now().Add(patience))
}

func (x *trip) restartWhenDown(group []*machine, deadline time.Time) {
	switch {
	case !slices.ContainsFunc(group, func(m *machine) bool { return m.run != nil }):
		for _, m := range group {
			x.after(x.absence(), func() { x.start(m) })
		}
	case time.Now().After(deadline):
		x.fatalf("stuck", "%v have not exited after SIGTERM", group)
	default:
		x.after(tickTime, func() { x.restartWhenDown(group, deadline) })
	}
}

// heal ends all faults. It first reads every process, so that the calls arrive while an owner with a late restart is still down.
func (x *trip) heal() {
	x.sleep(500 * time.Millisecond)
	x.releaseStalls()
	x.readLedger()

	x.mu.Lock()
	x.triggers = nil
	x.mu.Unlock()

	x.sleep(tickTime)
	x.awaitHealed()
	x.sleep(time.Second)
}

func (x *trip) releaseStalls() {
	for _, s := range x.stalls {
		s.release()
	}
}

// within waits for a condition, and reports whether it came about.
func (x *trip) within(d time.Duration, done func() bool) bool {
	for end := time.Now().Add(d); !done() && time.Now().Before(end); {
		x.sleep(tickTime)
	}

	return done()
}

func (x *trip) hosts() []*machine { return without(x.machines, x.keepers...) }

// operate repeats a request to a keeper until it succeeds. Unlike world.command, it accepts no loss.
func (x *trip) operate(what string, request func(context.Context, *admin.Client) error) {
	x.await(what, func() error {
		r := x.keepers[0].run
		if r == nil {
			return errNoNode
		}

		return x.aside(30*time.Second, func(ctx context.Context) error { return request(ctx, r.Admin()) })
	})
}

// machineOf returns the machine of a node, or nil if it is unknown. It takes no simulated time.
func (x *trip) machineOf(id segue.NodeID) *machine {
	if r := x.keepers[0].run; r != nil {
		members, _ := r.Admin().Members(x.t.Context())
		if i := slices.IndexFunc(members, func(m admin.Member) bool { return m.ID == id }); i >= 0 {
			return x.named(members[i].Node)
		}
	}

	return nil
}

func (x *trip) named(nodeName string) *machine {
	if i := slices.IndexFunc(x.machines, func(m *machine) bool { return strings.HasSuffix(nodeName, "@"+m.name) }); i >= 0 {
		return x.machines[i]
	}

	return nil
}

func (x *trip) awaitShard(what string, ok func(admin.Owner) bool) (shard admin.Owner) {
	x.operate(what, func(ctx context.Context, c *admin.Client) error {
		list, err := c.Owners(ctx, admin.OwnerFilter{})
		if err != nil {
			return err
		}

		shard = list[x.oracle.shard(straggler)]

		return unless(ok(shard), "it is %+v", shard)
	})

	return shard
}

func (x *trip) shard() admin.Owner {
	return x.awaitShard("an owner", func(o admin.Owner) bool { return x.named(o.Owner) != nil })
}

func (x *trip) owner() *machine { return x.named(x.shard().Owner) }

func (x *trip) addHost(r release) *machine {
	m := x.provision(1, r)[0]
	x.awaitReady(m)

	return m
}

func (x *trip) remove(m *machine) {
	x.stop(m)

	if m.exit != nil {
		x.fatalf("exit", "%s has not stopped cleanly: %v", m, m.exit)
	}

	x.discard(m)
}

// successor returns a new release like the current one.
func (x *trip) successor() release {
	x.releases++

	r := x.release
	r.serial = x.releases

	return r
}

// beginMove starts a rollout to the single node of a release.
func (x *trip) beginMove(to *machine) {
	request := admin.StartRequest{To: to.release.String(), Stages: []int{100}, MaxQuarantined: new(100), RequestID: to.name}
	if to.release.major {
		request.AcceptRestart = []string{"round"}
	}

	x.notef("roll out %v", to.release)
	x.operate("a rollout", func(ctx context.Context, c *admin.Client) error {
		ro, err := x.unlessNeedless(c.StartRollout(ctx, request))
		x.revision = ro.Revision

		return err
	})
	x.release = to.release
}

// move gives the shard to a new node, and returns the former owner.
func (x *trip) move(to release) *machine {
	from := x.owner()
	x.beginMove(x.addHost(to))
	x.awaitPhase(x.revision, admin.Completed)

	return from
}

// populate starts the first host and creates the processes. A process is poisoned or lost only while it has no copy, so those
// conditions begin on a release without a store or mirrors. A loss from a shared store is the exception: it comes from a
// rewind.
func (x *trip) populate() {
	if c := x.route.condition; c == poisoned || (c == lost && x.release.storage != shared) {
		x.firstProtected, x.release.storage = math.MaxInt, noStore
	}

	x.addHost(x.successor())
	x.release.serial = x.releases
	x.write(append([]string{misfit, straggler, busy}, bystanders...)...)

	if x.partlyDurable() {
		x.write(volatile)
	}

	x.rewind = x.database.Backup()
	x.write(subject)
	x.keepBusy()
}

// stall blocks a turn of a process, whose caller waits for the given time.
func (x *trip) stall(address string, message any, timeout time.Duration) *stall {
	s := &stall{address: address, released: make(chan struct{})}
	s.release = sync.OnceFunc(func() { close(s.released) })

	x.notef("stall %s in %T", address, message)
	x.stalls = append(x.stalls, s)
	x.nextStall.Store(s)
	x.clients.run(func(ctx context.Context) { x.send(ctx, address, message, timeout) })
	x.await(fmt.Sprint("a turn of ", address), func() error { return unless(s.entered.Load(), "it has not begun") })

	return s
}
