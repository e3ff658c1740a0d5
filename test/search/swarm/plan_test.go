//go:build scenarios

package swarm_test

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/segue-cluster/segue/internal/text/releasename"
	"github.com/segue-cluster/segue/node"
)

// A storage is where a release keeps durable state.
type storage string

const (
	noStore  storage = "none"
	embedded storage = "embedded"
	shared   storage = "shared"
)

// features are fixed for a seed.
type features struct {
	Defaults bool // the nodes are not volatile, and neither they nor their kinds set any protection
	Grows    bool // one node forms the cluster, although it gets three or more

	Nodes      int // of each release
	Shards     uint32
	Level      node.Durability // of releases with a store
	Files      bool            // the embedded store is diskstore, otherwise a simulated disk
	Checkpoint bool
	Mirrors    bool // with Defaults, only while the store is embedded
	MirrorAll  bool // with Mirrors, Config.Mirrors is set too, so that empty shards have mirrors
	Passivate  bool
	Sections   bool // section.Map
	Patches    bool // plain accounts are large enough to be sent and stored as differences
	Timers     bool
	Messages   bool
	Retries    bool // timers and messages fail for a while
	Hooks      bool // OnActivate
	Map        bool // seguemap
	Sleepers   bool // one shard has enough idle processes to form blocks
	Visits     bool // a kind whose idle timeout outlasts an operation
	Reminders  bool // a kind that a bad release would destroy
	Alarms     bool // a kind that checks its timers and Turn.Now against the true time
	FewLanes   bool // accounts admit few concurrent callers
	Locks      bool // a restart proves the death of the previous run
	Strict     bool // the seed belongs to TestSickMachine: no fault excuses a loss, and no operator helps
	Evolution  evolution
	Failover   [3]time.Duration // each node has one of these settings; 0 is the default
	Latency    time.Duration    // between machines; it keeps handoffs open long enough for faults to hit them

	SuccessorWait time.Duration
	Backups       backupSettings
	App           appFeatures
	Layout        layout
}

// A release is a build of the service with its settings.
type release struct {
	serial  int
	version int  // of the schema
	oldest  int  // version from which it has steps; 0 for all
	major   bool // its matches start anew
	storage storage
	faulty  bool // its newest conversion fails for accounts that are marked with its serial
	flaw    flaw // empty in a good release

	automatic bool // it starts its own rollout
	unhurried bool // that rollout has the default stages and times

	reuses string // the version of an earlier release, if it was built with that one
}

// given returns the name that the release's program has.
func (r release) given() string { return cmp.Or(r.reuses, fmt.Sprintf("1.%d.0", r.serial)) }

func (r release) build() string { return strconv.Itoa(r.serial) }

func (r release) String() string {
	if r.reuses != "" {
		return releasename.Rebuilt(r.reuses, r.build())
	}

	return r.given()
}

// A setup is the cluster between two steps.
type setup struct {
	features

	release release
}

func (s setup) durable() bool { return s.release.storage != noStore }

// failingStore reports whether the store is a simulated one, which can have an outage.
func (s setup) failingStore() bool { return s.release.storage == shared || (s.durable() && !s.Files) }

// An action is an operation or a mistake.
type action struct {
	name    string
	weight  int
	applies func(setup) bool // nil: always
	run     func(*world)
	mistake bool
	alone   bool // it injects its own faults, or its check is only valid without any
	last    bool // it leaves a cluster that is not worth continuing with
}

// A step is an action, and the fault that strikes during it.
type step struct {
	action

	fault *fault
}

// final reports whether no deploy may follow the step.
func (s step) final() bool { return s.last || s.name == majorStep || s.name == retireStep }

func (s step) String() string {
	if s.fault == nil {
		return s.name
	}

	return s.name + " + " + s.fault.name
}

// A plan is what a seed stands for.
type plan struct {
	setup

	seed  uint64
	steps []step
}

func (p plan) String() string {
	return fmt.Sprintf("seed %d: store %s, %+v, steps %q", p.seed, p.release.storage, p.features, p.steps)
}

func drawPlan(seed uint64) plan {
	r := rand.New(rand.NewPCG(seed, 0))
	p := plan{
		seed:    seed,
		release: release{version: 1, storage: pick(r, noStore, noStore, embedded, embedded, embedded, shared, shared, shared)},
		Nodes:   pick(r, 1, 1, 2, 3, 3), Shards: pick[uint32](r, 2, 4, 6),
		Level: pick(r, node.DurabilitySync, node.DurabilitySync, node.DurabilitySync, node.DurabilityAsync),
		Files: chance(r, 40), Checkpoint: chance(r, 60), Mirrors: chance(r, 50), Passivate: chance(r, 50),
		Sections: chance(r, 70), Timers: chance(r, 60), Messages: chance(r, 70), Hooks: chance(r, 40), Map: chance(r, 50),
		Evolution: drawEvolution(seed), Retries: drawRetries(seed),
		Latency: pick(r, 0, time.Millisecond, 10*time.Millisecond), Sleepers: seed%3 == 1,

		Patches:   chance(rand.New(rand.NewPCG(seed, math.MaxUint64)), 60), // a source of its own keeps the steps of known seeds
		MirrorAll: drawMirrorAll(seed),
	}

	p = withDefaults(p, volatileSeeds)

	// Leaving out half of everything lets the rest repeat and interact more often.
	someActions, someFaults := subset(r, slices.Concat(operations(), mistakes())), subset(r, faults())

	for range 1 + r.IntN(3) {
		s := step{action: drawAction(r, someActions, p.setup)}
		if !s.mistake && !s.alone && chance(r, 80) {
			s.fault = drawFault(r, someFaults)
		}

		p.steps = append(p.steps, s)
		if s.last {
			break
		}
	}

	return withReusedID(p)
}

func drawMirrorAll(seed uint64) bool { return chance(rand.New(rand.NewPCG(seed, 1<<53)), 50) }

func subset[T any](r *rand.Rand, all []T) []T { return shuffled(r, all)[:(len(all)+1)/2] }

func drawAction(r *rand.Rand, from []action, s setup) action {
	var urn []action

	for _, a := range from {
		if a.applies == nil || a.applies(s) {
			urn = append(urn, slices.Repeat([]action{a}, a.weight)...)
		}
	}

	if len(urn) == 0 {
		return operations()[0]
	}

	return pick(r, urn...)
}

func drawFault(r *rand.Rand, from []fault) *fault {
	var urn []*fault
	for i := range from {
		urn = append(urn, slices.Repeat([]*fault{&from[i]}, from[i].weight)...)
	}

	return pick(r, urn...)
}
