//go:build explore && !race

package protocol

import (
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// Complete searches of up to 100,000 states, which are too slow for every run of the tests.
func TestExploreMedium(t *testing.T) {
	plans := []plan{
		{name: "clients 1+1; 1 fault", processes: 1, requests: [2]int{1, 1}, faults: 1, sessions: 1},
		{
			name: "1 request; owner and mirror exchange roles", processes: 1, requests: [2]int{1, 0}, faults: 1, sessions: 2,
			pair: true, baked: true, undo: true, bake: true, atomic: true,
		},
		{ // A result can reach the former source of a bake after that mirror has passivated the process.
			name: "bake with a slow mirror", processes: 1, requests: [2]int{1, 0}, sessions: 1, bake: true, faults: 1, kinds: "s",
			atomic: true, storage: ownership.StorageLocal, passivates: true,
		},
	}

	for _, p := range rewindPlans() {
		if strings.HasPrefix(p.name, "handoff") && p.storageOfB == ownership.StorageNone {
			plans = append(plans, p)
		}
	}

	for _, p := range panicPlans(2, 0) {
		switch {
		case p.storage == ownership.StorageNone:
			p.name, p.panics = "2 requests; 2 panics; "+p.name, 2
			plans = append(plans, p)
		case p.name == "handoff, shared":
			p.name = "2 requests; a panic; " + p.name
			plans = append(plans, p)
		}
	}

	for _, p := range panicPlans(1, 1) {
		if p.born && p.storageOfB == ownership.StorageNone { // the source dies while a first turn is repeated
			p.name, p.kinds = "a panic and a crash; "+p.name, "A"
			plans = append(plans, p)
		}
	}

	for _, p := range yieldPlans([2]int{1, 0}, 1) {
		if p.storage == ownership.StorageNone && p.blocks == 0 && !p.large {
			plans = append(plans, p)
		}
	}

	for _, p := range plans {
		t.Run(p.name, func(t *testing.T) { exploreFully(t, &p) })
	}

	t.Run("mirror replacement; 1 fault", func(t *testing.T) { exploreTrios(t, trioPlan{writes: 1, faults: 1, kinds: "ABCldo"}) })
}

func TestExploreMediumRestarts(t *testing.T) { exploreRestartPlans(t, 3) }

// The shard is lost with its new owner, while the only copy of its quarantined process is on the disk of the former one.
func TestExploreMediumRestartsWithoutTheShard(t *testing.T) {
	for name, p := range map[string]restartPlan{
		"a crash in the restore": {kinds: "s c c"},
		"an embedded store":      {kinds: "c c f", storage: ownership.StorageLocal},
	} {
		p.misfit, p.faults = true, 3

		t.Run(name, p.run)
	}
}

func TestExploreMediumRestartsOfThree(t *testing.T) {
	const local = ownership.StorageLocal

	exploreThree(t, []restartPlan{
		{kinds: "apc pcefr pcefr"},
		{kinds: "a a cef"},
		{kinds: "apc pcefr", writes: true},
		{kinds: "apc cefr", swap: true},
		{kinds: "a c", strays: true, bound: 100_000},
		{kinds: "a c", repairs: true},
		{storage: local, kinds: "aopc pcefr pcefr"},
		{storage: local, kinds: "aopc pcefr", writes: true},
		{storage: local, kinds: "aopc cefr", swap: true},
		{storage: local, kinds: "a e", strays: true},
		{storage: local, kinds: "oc cefr efr", repairs: true},
	})
}
