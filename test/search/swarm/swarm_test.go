//go:build scenarios

// Raft and memberlist draw from the global source, which must start alike in every run.
//go:debug randautoseed=0

// X25519 alone is the cheapest key exchange. The default one would take a twentieth of the CPU time.
//go:debug tlsmlkem=0
//go:debug tlsdemote256ecc=0

package swarm_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"
)

var (
	firstSeed = flag.Uint64("seed", 0, "first seed to simulate; 0 for the test's own seeds")
	seedCount = flag.Uint64("seeds", 1, "number of seeds to simulate, starting at -seed")
	logDir    = flag.String("logs", "", "`directory` that receives the full log of each failed seed")
	tell      = flag.Bool("tell", false, "print the full log of every seed")
	only      = flag.String("step", "", "simulate only the seeds whose steps or features contain this text")
)

// ownSeeds run without -seed.
var ownSeeds = slices.Concat(flatSeeds, layoutSeeds)

// flatSeeds never draw a layout, because they were chosen for what they reach with one node on each host.
var flatSeeds = slices.Concat(volatileSeeds, defaultSeeds, swarmAppSeeds)

// layoutSeeds draw a layout, and a step in which nodes join and leave.
var layoutSeeds = []uint64{9054, 9064, 9119, 9122, 500036, 500090, 500142, 840333}

// defaultSeeds draw the defaults.
var defaultSeeds = []uint64{7009, 7020, 7023, 7025, 7038, 7047, 7050, 7067, 7082, 7097}

// volatileSeeds never draw the defaults, because they were chosen for what they reach with their explicit settings.
var volatileSeeds = []uint64{
	4, 9, 13, 19, 22, 24, 44, 52, 55, 68, 97, 127, 373, 654, 1439, 1577, 1728, 2168, 2330, 2837, 3068, 3183, 4410, 6159, 777472, 880544,
	87, 105, 260, 290, 1798555703, 1798556528, 1798556888, 1798558991, 20022, 20080, 20104, 20129, 20181,
	2155, 30542, 30841, 40985, 41049, 4055, 4080, 4115, 6516, 11, 15, 20,
}

// chosenSeeds returns the seeds that the flags select, or else a test's own.
func chosenSeeds(own []uint64) (seeds []uint64) {
	if *firstSeed == 0 {
		return own
	}

	for i := range *seedCount {
		seeds = append(seeds, *firstSeed+i)
	}

	return seeds
}

func drawSwarmPlan(seed uint64) plan {
	p := withJam(withBadRelease(withRepair(withPartialRestore(drawPlan(seed)))))
	p = withFullDisk(withIdleTime(p))
	p = withNetworkMistakes(p)
	p = withRetainedCopy(p)
	p = withMemoryPressure(p)
	p = withSlowDisks(withClockSkew(p))
	p = withSuccessors(withFullStop(withFailover(p)))
	p = withStaging(withDestructiveRelease(withRequiredStore(p)))
	p = withVersions(p) // no step may follow its own, because no later release would keep its schemas
	p = withStanding(withCrashLoop(p))
	p = withBackups(p)

	return withLayout(withApplication(withGrowth(withTakeover(p))))
}

func TestSwarm(t *testing.T) {
	var blocks blockCensus

	for _, seed := range chosenSeeds(ownSeeds) {
		p := drawSwarmPlan(seed)
		if !strings.Contains(p.String(), *only) {
			continue
		}

		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			cryptotest.SetGlobalRandom(t, seed)
			synctest.Test(t, func(t *testing.T) { simulate(t, p, &blocks) })
		})
	}

	t.Logf("blocks: %v", blocks.counts)

	if blocks.seeds == len(ownSeeds) && *firstSeed == 0 {
		blocks.requireAll(t)
	}
}

func simulate(t *testing.T, p plan, blocks *blockCensus) {
	t.Helper()

	w := newWorld(t, p)
	w.blocks = blocks
	blocks.seeds++

	defer w.end()

	if p.Grows {
		w.formWith(1)
	} else {
		w.form()
	}

	w.startClients()
	w.addSleepers()
	w.sleep(time.Second)

	for i, s := range p.steps {
		w.rand = rand.New(rand.NewPCG(p.seed, uint64(i+1)))
		w.play(s)
		w.auditApplication(i)
	}

	blocks.packings += w.idlePackings()
}

// play runs one step, waits until the cluster has recovered, and audits it.
func (w *world) play(s step) {
	if !w.perform(s) {
		return
	}

	w.awaitVoters()
	w.auditStanding()
	w.audit()
	w.auditBackups()
}

// perform runs one step, and waits until the cluster has recovered. It reports false if the step does not apply.
func (w *world) perform(s step) bool {
	if s.applies != nil && !s.applies(w.setup) {
		return false // an earlier rollout had another outcome than planned
	}

	w.stirSleepers()
	w.notef("STEP %s", s)
	w.step = progress{began: time.Now(), fault: s.fault, disturbed: s.fault != nil || s.mistake}

	s.run(w)
	w.mayStrike(1)
	w.awaitHealed()

	if s.fault != nil && s.fault.name == crashLoopFault {
		w.fixDisabledHooks()
	}

	w.settle()

	return true
}

// unless returns an error if ok is false.
func unless(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}

	return fmt.Errorf(format, args...)
}

func pick[T any](r *rand.Rand, options ...T) T { return options[r.IntN(len(options))] }

func chance(r *rand.Rand, percent int) bool { return r.IntN(100) < percent }

func upTo(r *rand.Rand, d time.Duration) time.Duration { return time.Duration(r.Int64N(int64(d))) }

func shuffled[T any](r *rand.Rand, list []T) []T {
	list = slices.Clone(list)
	r.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })

	return list
}
