//go:build (scenarios || explore) && !race

package protocol

import (
	"fmt"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

func TestExploreRestarts(t *testing.T) { exploreRestartPlans(t, 2) }

// exploreRestartPlans searches each session on each type of storage. A quarantine counts as one of the faults.
func exploreRestartPlans(t *testing.T, faults int) {
	t.Helper()

	for storage, kinds := range map[ownership.Storage]string{
		ownership.StorageNone: "scfdm", ownership.StorageLocal: "cfdm", ownership.StorageShared: "cdwm",
	} {
		for name, p := range map[string]restartPlan{
			"handoff":               {},
			"quarantine":            {misfit: true},
			"rejection":             {misfit: true, rejects: true},
			"mirror":                {pair: true},
			"mirror and quarantine": {pair: true, misfit: true},
		} {
			p.storage = storage
			p.kinds, p.faults = kinds, faults

			if p.misfit {
				p.faults--
			}

			p.writes = faults == 2 // the larger search would take minutes

			t.Run(fmt.Sprint(name, ", storage ", storage), p.run)
		}
	}
}

// A node that was given up returns with the only copy of a quarantined process, which the cluster then sends to it as lost.
func TestReturningNodeRetainsAQuarantinedProcess(t *testing.T) {
	p := restartPlan{storage: ownership.StorageLocal, misfit: true, kinds: "c f", faults: 2}
	p.run(t)
}

func TestExploreRestartsOfThree(t *testing.T) {
	const local = ownership.StorageLocal

	exploreThree(t, []restartPlan{
		{kinds: "apc pcefr"},
		{kinds: "a cefr cefr"},
		{kinds: "pc pc cefr"},
		{kinds: "pc pc", writes: true},
		{kinds: "a", swap: true},
		{kinds: "pc pc", swap: true},
		{kinds: "c pcf", strays: true},
		{kinds: "a", repairs: true},
		{storage: local, kinds: "aopc pcefr"},
		{storage: local, kinds: "aoc cefr efr"},
		{storage: local, kinds: "c c efr", writes: true},
		{storage: local, kinds: "o efr", swap: true},
		{storage: local, kinds: "o ef", strays: true},
		{storage: local, kinds: "o r efr", repairs: true},
	})
}

// exploreThree searches plans in which A owns the shard, B mirrors it and C has no role yet. A plan has one fault for
// each space-separated group in its kinds.
func exploreThree(t *testing.T, plans []restartPlan) {
	t.Helper()

	for _, p := range plans {
		p.three, p.pair = true, true
		p.misfit = p.strays
		p.faults = len(strings.Fields(p.kinds))

		name := fmt.Sprint(p.kinds, ", storage ", p.storage)

		for i, on := range []bool{p.writes, p.swap, p.strays, p.repairs} {
			if on {
				name += []string{", a write", ", a swap", ", a second handoff", ", a new mirror"}[i]
			}
		}

		t.Run(name, p.run)
	}
}

func (p *restartPlan) run(t *testing.T) {
	t.Helper()

	states, complete, violation := exploreRestarts(p)
	t.Logf("%d states; complete: %v", states, complete)

	if violation != "" {
		t.Error(violation)
	} else if !complete && p.bound == 0 {
		t.Error("the search is no longer complete")
	}
}

// The search finds each earlier bug. Where admission turns the bug's silent loss into a needless recorded one, the
// violated invariant is R2 or R4 instead of R1. See docs/internals/verification.md.
func TestRestartSearchFindsEarlierBugs(t *testing.T) {
	const local = ownership.StorageLocal

	for p, want := range map[restartPlan]string{
		{bug: bugLateFrames, kinds: "s"}:                                                               "R4",
		{bug: bugRegroupOnce, kinds: "s", pair: true, misfit: true}:                                    "R2",
		{bug: bugTornCheckpoint, kinds: "s", pair: true, misfit: true}:                                 "R4",
		{bug: bugPartialMirror, kinds: "c", pair: true, misfit: true, storage: ownership.StorageLocal}: "R2",
		{bug: bugNoRoster, kinds: "sc"}:                                                                "R1",
		{bug: bugReportApart, kinds: "cw", misfit: true, storage: ownership.StorageShared}:             "R1",
		{bug: bugLocalRefusal, kinds: "cd", storage: ownership.StorageLocal}:                           "R1",
		{bug: bugNoCensus, kinds: "cd", storage: ownership.StorageLocal}:                               "R1",
		{bug: bugUnnotedRestore, kinds: "sc"}:                                                          "R2",

		{bug: bugNoMirrors, kinds: "ac", three: true}:                                               "R4",
		{bug: bugStoppingHeir, kinds: "ac", three: true}:                                            "R2",
		{bug: bugDeadHeir, kinds: "oe", three: true, storage: local}:                                "R3",
		{bug: bugByRole, kinds: "or", three: true, storage: local}:                                  "R2",
		{bug: bugOwnersOnly, kinds: "ac", three: true}:                                              "R2",
		{bug: bugResumeVoids, kinds: "oe", three: true, misfit: true, strays: true, storage: local}: "R2",
		{bug: bugProcessUnproven, kinds: "c f", misfit: true, storage: local}:                       "R4",
		{bug: bugNoProof, kinds: "sc"}:                                                              "R4",
	} {
		p.faults, p.pair = 2, p.pair || p.three

		_, _, violation := exploreRestarts(&p)
		t.Logf("%s: %s", p.bug, violation)

		if !strings.HasPrefix(violation, want) {
			t.Errorf("%s: found %q, want a violation of %s", p.bug, violation, want)
		}
	}
}
