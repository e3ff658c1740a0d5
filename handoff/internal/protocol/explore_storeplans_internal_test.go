package protocol

import (
	"fmt"
	"slices"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// durablePlans returns every kind of session on both stores. The clients must differ in their
// requests: stored entries are hashed as they are, so the search cannot rename clients.
func durablePlans(faults int, requests [2]int) (plans []plan) {
	for _, p := range []plan{
		{name: "handoff", sessions: 1},
		{name: "birth", sessions: 1, born: true},
		{name: "conversion", sessions: 1, converts: true},
		{name: "bake", sessions: 1, bake: true},
		{name: "undo in the bake", sessions: 2, bake: true, baked: true, undo: true},
		{name: "pairing", sessions: 1, pair: true},
		{name: "quarantine", sessions: 2, misfit: true, home: true},
	} {
		p.processes = 1
		p.requests = requests
		p.reads = requests[1] > 0
		p.faults = faults
		p.kinds = "ABablos"
		p.atomic = true

		p.name = fmt.Sprintf("%s, requests %d+%d, %d faults", p.name, requests[0], requests[1], faults)

		embedded, shared := p, p
		embedded.name, embedded.storage = p.name+", embedded", ownership.StorageLocal
		shared.name, shared.storage = p.name+", shared", ownership.StorageShared

		plans = append(plans, shared)
		if !p.converts {
			plans = append(plans, embedded)
		}
	}

	return plans
}

// migrationPlans returns every kind of session from an embedded to a shared store, and back.
func migrationPlans(faults int, requests [2]int) (plans []plan) {
	for _, p := range durablePlans(faults, requests) {
		if p.converts {
			continue
		}

		if p.storage == ownership.StorageLocal {
			p.name, p.storageOfB = p.name+" to shared", ownership.StorageShared
		} else {
			p.name, p.storageOfB = p.name+" to embedded", ownership.StorageLocal
		}

		plans = append(plans, p)
	}

	return plans
}

// rewindPlans returns every kind of session in which a shared store goes back in time.
func rewindPlans() (plans []plan) {
	for _, p := range slices.Concat(durablePlans(1, [2]int{1, 0}), migrationPlans(1, [2]int{1, 0})) {
		if !p.misfit && (p.storage == ownership.StorageShared || p.storageOfB == ownership.StorageShared) {
			p.name, p.kinds = p.name+", rewound", "w"
			plans = append(plans, p)
		}
	}

	return plans
}
