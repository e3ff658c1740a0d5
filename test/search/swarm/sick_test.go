//go:build scenarios

package swarm_test

import (
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

var control = flag.String("control", "", `replace the faults of TestSickMachine: "none", or "death" for a clean death`)

// sickSeeds run without -seed.
var sickSeeds = slices.Concat(flatSickSeeds, layoutSickSeeds)

// flatSickSeeds never draw a layout, because they were chosen for what they reach with one node on each host.
var flatSickSeeds = slices.Concat(asyncSickSeeds, defaultSickSeeds)

// layoutSickSeeds draw a layout, with balancing, a sick zone, jitter, general slowness or a replacement.
var layoutSickSeeds = []uint64{
	500003, 500006, 500015, 500016, 500023, 500025, 810032, 810071, 810149, 810156, 810177, 830250, 830700, 831028, 831090,
	831193, 831320,
}

// defaultSickSeeds draw the defaults.
var defaultSickSeeds = []uint64{7008, 7011, 7015, 7016, 7028}

// asyncSickSeeds never draw the defaults, because they were chosen for what they reach with async durability.
var asyncSickSeeds = []uint64{
	4246, 6080, 7078, 11296, 11383, 11394, 20110, 20193, 20542, 20543, 21233, 21636, 21734, 22384, 23262, 23403, 25098, 31082, 36350, 39197,
	39357,
}

// A trouble is the class of a seed's faults.
type trouble string

const (
	noTrouble  trouble = "no fault"
	oneMachine trouble = "one machine"
	oneZone    trouble = "one zone"
	allJitter  trouble = "all links jitter"
	allSlow    trouble = "everything is slow"
	allCrash   trouble = "all nodes crash"
)

// A sickPlan is what a seed of TestSickMachine stands for.
type sickPlan struct {
	plan
	course

	trouble trouble
	phase   deployPhase
}

func (p sickPlan) String() string {
	return fmt.Sprintf("seed %d: %s %s, %v; %d nodes, layout %+v, %d shards, latency %v, passivation %t, defaults %t, formed by one %t",
		p.seed, p.trouble, p.phase, p.course, p.Nodes, p.Layout, p.Shards, p.Latency, p.Passivate, p.Defaults, p.Grows)
}

func drawSickPlan(seed uint64) sickPlan {
	r := rand.New(rand.NewPCG(seed, 1<<58))
	p := sickPlan{
		seed: seed, trouble: oneMachine,
		release: release{version: 1, storage: embedded},
		features: features{
			Strict: true, Level: node.DurabilityAsync, Mirrors: true, MirrorAll: true, Checkpoint: true, Sleepers: true,
			Nodes: pick(r, 3, 3, 3, 3, 4), Shards: pick[uint32](r, 3, 4, 6), Latency: pick(r, time.Millisecond, time.Millisecond, 10*time.Millisecond),
			Passivate: chance(r, 40), Sections: chance(r, 50), Patches: chance(r, 25), Timers: chance(r, 50), Messages: chance(r, 50),
			Hooks: chance(r, 25), Map: chance(r, 25), Locks: chance(r, 50), Evolution: drawEvolution(seed),
			Backups: backupSettings{Keep: node.DefaultBackupKeep}, // the default
		},
		phase: pick(r, atRest, atRest, atRest, inRehearsal, inStages, inStages, inBake, inTrial, inStop, inRollback, inReplacement),
	}

	p.plan = withDefaults(p.plan, asyncSickSeeds)

	switch n := r.IntN(100); {
	case *control == "none":
		p.trouble = noTrouble
	case *control == "death":
		p.course = course{dies: true}
	case n < 8:
		p.trouble = allSlow
	case n < 16:
		p.trouble = allCrash
	default:
		p.course = drawCourse(r)
	}

	return withSickLayout(p)
}

// withSickLayout puts the nodes of most seeds on shared hosts, and draws what only a layout makes possible. Each side of a deploy
// spans three hosts, and three zones if there are as many, because the promise needs a majority outside the sick one.
func withSickLayout(p sickPlan) sickPlan {
	r := rand.New(rand.NewPCG(p.seed, layoutStream))
	if slices.Contains(flatSickSeeds, p.seed) {
		return p
	}

	if *control == "" && chance(r, 7) {
		p.trouble, p.course = allJitter, course{}
	}

	if chance(r, 15) {
		return p
	}

	p.Layout = pick(r, layout{Hosts: 3}, layout{Hosts: 3}, layout{Hosts: 3}, layout{Hosts: 3, Zones: 2}, layout{Hosts: 4, Zones: 2},
		layout{Hosts: 4, Zones: 3}, layout{Hosts: 6, Zones: 3})
	p.Layout.Spans = 3

	if p.trouble == oneMachine && p.Layout.Zones == 3 && chance(r, 70) {
		p.trouble = oneZone
	}

	switch {
	case p.phase != atRest: // the nodes of a deploy share hosts with their successors
	case chance(r, 60):
		p.phase, p.Layout.Balances = inResize, true
		p.Shards = pick[uint32](r, 6, 8)
	default:
		p.Nodes = pick(r, 4, 5, 5, 6)
	}

	return p
}

// TestSickMachine checks the promise of the defaults, which also holds with async durability: whatever one machine does, nothing is
// lost, and service and mirrors return without an operator.
func TestSickMachine(t *testing.T) {
	if !slices.Contains([]string{"", "none", "death"}, *control) {
		t.Fatalf("unknown -control %q", *control)
	}

	for _, seed := range chosenSeeds(sickSeeds) {
		p := drawSickPlan(seed)
		if !strings.Contains(p.String(), *only) {
			continue
		}

		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			cryptotest.SetGlobalRandom(t, seed)
			synctest.Test(t, func(t *testing.T) { newSickWorld(t, p).simulate() })
		})
	}
}

// A sickWorld is a world with an orchestrator in place of the operator.
type sickWorld struct {
	*world

	drawn  sickPlan
	faults *rand.Rand
	cookie string

	old, fresh []*machine // the two sides of a deploy
	manual     bool       // fresh nodes start without automatic rollouts
	witnesses  []string
	paused     []*machine
	struck     bool
	broken     bool         // the victim's stores have failed for good
	moves      atomic.Int32 // the faults begin after this many further changes of a shard's role

	links     atomic.Pointer[linkFaults]
	graceFrom atomic.Pointer[time.Time] // the bounds count from here: the latest fault, or the end of a general one

	departed             map[string]time.Time // when machines were deleted
	leader               string               // as of the latest inspection
	inspected, lastEvent uint64               // Raft indexes
	failovers            map[segue.ShardID]int
}

func newSickWorld(t *testing.T, p sickPlan) *sickWorld {
	t.Helper()

	w := &sickWorld{
		world: newWorld(t, p.plan), drawn: p, faults: rand.New(rand.NewPCG(p.seed, 102)),
		cookie: testcluster.NewCookieFile(t), departed: map[string]time.Time{}, failovers: map[segue.ShardID]int{},
	}
	w.blocks, w.adjust = &blockCensus{}, w.configure
	w.triggered = make(chan func(), 1)
	w.step.began = time.Now()
	w.restartBounds(0)
	w.installLinks()

	return w
}

// configure replaces the settings of the swarm with the defaults, or with those of async durability in production. Successors are
// awaited as in the chart, and the rollout is shorter.
func (w *sickWorld) configure(m *machine, r *run, cfg *node.Config) {
	automatic := !w.manual && (slices.Contains(w.old, m) || slices.Contains(w.fresh, m)) // one that was stopped must not deploy itself

	args := []string{
		"--successor-wait=2m", "--data-dir=" + m.dir, "--cookie-file=" + w.cookie,
		"--rollout-stages=50,100", "--rollout-stage-time=2s", "--rollout-bake=3s", fmt.Sprint("--auto-rollout=", automatic),
	}

	if !w.Defaults {
		args = append(args, "--production", "--durability=async")
	}

	if !w.Defaults || !automatic { // seguetest leaves the default gates only to automatic rollouts
		args = append(args, "--rollout-gates=answers,errors,latency,resources")
	}

	c, err := node.LoadConfig(args, nil, io.Discard)
	w.must(err)

	c.Name = cfg.Name
	c.Release = cfg.Release
	c.Kinds = cfg.Kinds
	c.Shards = cfg.Shards
	c.Expect = cfg.Expect
	c.Join = cfg.Join
	c.Logger = cfg.Logger
	c.Network = cfg.Network
	c.Memory = cfg.Memory
	c.PassivateAfter = cfg.PassivateAfter
	c.DrainTimeout = node.DefaultDrainTimeout // the harness has a shorter default
	c.GatewayToken = "gateway-token-of-the-simulation"
	c.Store = stallingStore{volume{cfg.Store, &m.filled, new(atomic.Int64)}, func() { m.awaitDisk(r) }}
	c.Trace.Role = func(segue.ShardID, handoff.Role, handoff.Role) {
		if w.moves.Add(-1) == 0 {
			w.triggered <- w.strike
		}
	}
	*cfg = c
}

func (w *sickWorld) simulate() {
	defer w.halt()

	w.old = w.provision(w.Nodes, w.release)

	founders := w.old[:3]
	if w.Grows {
		founders = w.old[:1]
	}

	for _, m := range founders {
		m.expect = len(founders)
	}

	w.settle()
	w.awaitVoters()

	for _, m := range w.old {
		m.expect = 0
	}

	w.startClients()
	w.addSleepers()

	for shard := range segue.ShardID(w.Shards) { // an empty shard would get no mirror
		w.clients.sleepers = append(w.clients.sleepers, w.accountIn(shard, "idle"), w.accountIn(shard, "dormant"))
	}

	w.stirSleepers()
	w.addWitnesses()
	w.await("the first mirrors", func() error { return w.aside(callTimeout, w.mirrored) })
	w.await("votes on separate hosts", func() error { return w.aside(callTimeout, w.votesSpread) })
	w.watchService()
	w.expireConnections()
	w.inspect() // for the leader
	w.sleep(time.Second + upTo(w.rand, 2*time.Second))

	w.deploy()
	w.strike() // if the deploy has skipped the phase
	w.awaitFaults()
	w.auditPromise()
	w.auditBackups()
}

// addWitnesses adds an account to most shards, for [sickWorld.writeInBursts]. The other shards may stay idle.
func (w *sickWorld) addWitnesses() {
	for shard := range segue.ShardID(w.Shards) {
		if chance(w.rand, 80) {
			w.witnesses = append(w.witnesses, w.accountIn(shard, "witness"))
		}
	}

	w.clients.sleepers = append(w.clients.sleepers, w.witnesses...)
}

// accountIn returns the first numbered account with a prefix that belongs to a shard.
func (w *sickWorld) accountIn(shard segue.ShardID, prefix string) string {
	for i := 0; ; i++ {
		if address := fmt.Sprint("plain/", prefix, i); w.oracle.shard(address) == shard {
			return address
		}
	}
}

// writeInBursts writes often to the witnesses for a while after each fault, when an unprotected write is most likely.
func (w *sickWorld) writeInBursts() {
	const burst = 7 * time.Second

	for _, address := range w.witnesses {
		w.clients.run(func(ctx context.Context) {
			for serial := 0; clock.Pause(ctx, rand.N(400*time.Millisecond)); serial++ {
				if time.Since(*w.graceFrom.Load()) < burst && w.clients.pauses.Load() == 0 {
					w.post(ctx, address, post{ID: fmt.Sprint(address, "-", serial)}, serial%2 == 0)
				}
			}
		})
	}
}

// halt reports the result, and kills the nodes, which is cheaper than their drains.
func (w *sickWorld) halt() {
	w.report(w.drawn, "sick")

	w.cluster.Kill(w.cluster.Nodes()...)

	// An admin client's dial outlives its request, and must not stay blocked.
	w.installLinks()

	for _, m := range w.paused {
		w.networkHost(m).Thaw()
	}
}
