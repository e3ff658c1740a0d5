//go:build explore && !race

package protocol

import (
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

func exploreLargePatches(t *testing.T) {
	var plans []plan

	for _, p := range []plan{
		{name: "bake", sessions: 1, bake: true},
		{name: "undo in the bake", sessions: 2, bake: true, baked: true, undo: true},
		{name: "2 pairings", sessions: 2, pair: true},
		{name: "bake; embedded stores", sessions: 1, bake: true, storage: ownership.StorageLocal, kinds: "ABo"},
		{name: "exchange of roles", sessions: 2, pair: true, baked: true, undo: true, bake: true},
		patchesInAnExchange,
		patchesWhenPassive,
	} {
		p.faults = 1
		plans = append(plans, *patchPlan(p))
	}

	exploreAll(t, plans, 0)
}

func exploreLargePatchesKeepToTheirLink(t *testing.T) {
	p := patchPlan(plan{sessions: 2, faults: 1, kinds: "o", undo: true, sabotage: "a patch builds on a record of the same link"})

	if res := explore(p, smallBounds); res.violation == "" {
		t.Errorf("nothing was found without that rule: %s", res)
	}
}
