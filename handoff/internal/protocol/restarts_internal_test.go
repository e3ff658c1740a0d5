//go:build (scenarios || explore) && !race

package protocol

import (
	"fmt"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/cluster/ownership"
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

			t.Run(fmt.Sprint(name, ", storage ", storage), func(t *testing.T) {
				states, violation := exploreRestarts(&p)
				t.Log(states, "states")

				if violation != "" {
					t.Error(violation)
				}
			})
		}
	}
}

// R2 stands where admission has turned a silent loss into a needless one.
func TestRestartSearchFindsEarlierBugs(t *testing.T) {
	for p, want := range map[restartPlan]string{
		{bug: bugLateFrames, kinds: "s"}:                                                               "R2",
		{bug: bugRegroupOnce, kinds: "s", pair: true, misfit: true}:                                    "R2",
		{bug: bugTornCheckpoint, kinds: "s", pair: true, misfit: true}:                                 "R2",
		{bug: bugPartialMirror, kinds: "c", pair: true, misfit: true, storage: ownership.StorageLocal}: "R2",
		{bug: bugNoRoster, kinds: "sc"}:                                                                "R1",
		{bug: bugReportApart, kinds: "cw", misfit: true, storage: ownership.StorageShared}:             "R1",
		{bug: bugLocalRefusal, kinds: "cd", storage: ownership.StorageLocal}:                           "R1",
		{bug: bugNoCensus, kinds: "cd", storage: ownership.StorageLocal}:                               "R1",
	} {
		p.faults = 2

		_, violation := exploreRestarts(&p)
		t.Logf("%s: %s", p.bug, violation)

		if !strings.HasPrefix(violation, want) {
			t.Errorf("%s: found %q, want a violation of %s", p.bug, violation, want)
		}
	}
}
