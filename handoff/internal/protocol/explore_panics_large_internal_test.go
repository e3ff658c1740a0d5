//go:build explore && !race

package protocol

import (
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A panic beside a fault, beside a second write to a store, and beside passivation.
func exploreLargePanics(t *testing.T) {
	var plans []plan

	add := func(prefix string, p plan) {
		p.name, p.panics = prefix+p.name, 1
		plans = append(plans, p)
	}

	for _, p := range panicPlans(1, 1) {
		switch {
		case p.storage == ownership.StorageNone:
			add("a fault; ", p)
		case p.storageOfB == ownership.StorageNone:
			p.kinds = "AB"
			add("a crash; ", p)
		}
	}

	for _, p := range panicPlans(2, 0) {
		if p.storage != ownership.StorageNone && p.storageOfB == ownership.StorageNone {
			add("2 requests; ", p)
		}
	}

	for _, p := range passivePlans(0, [2]int{1, 0}) {
		if !p.misfit {
			add("passivation; ", p)
		}
	}

	exploreAll(t, plans, 0)
}
