//go:build explore && !race

package protocol

import (
	"slices"
	"testing"
)

// Each kind of session with one fault, with a write beside a read, and with two writes.
func exploreLargeDurable(t *testing.T) {
	plans := slices.Concat(durablePlans(0, [2]int{1, 1}), durablePlans(0, [2]int{2, 0}), durablePlans(1, [2]int{1, 0}))
	plans = slices.DeleteFunc(plans, func(p plan) bool { return p.misfit && p.requests != [2]int{1, 0} })

	for i := range plans {
		if p := &plans[i]; p.misfit {
			p.kinds, p.partial = "AB", true
		}
	}

	exploreAll(t, plans, 1_000_000)
}

// The same while idle processes leave memory.
func exploreLargePassivation(t *testing.T) {
	plans := slices.Concat(passivePlans(1, [2]int{1, 0}), passivePlans(0, [2]int{1, 1}), passivePlans(0, [2]int{2, 0}))
	plans = slices.DeleteFunc(plans, func(p plan) bool { return p.misfit && p.requests != [2]int{1, 0} })

	for i := range plans {
		p := &plans[i]
		p.partial = p.faults > 0 && (p.misfit || p.undo)
	}

	exploreAll(t, plans, 300_000)
}

// Passive processes that move through a shared store: there and back.
func exploreLargePassiveMoves(t *testing.T) {
	back := passivePlans(0, [2]int{1, 0})[0]
	back.name = "undo of a " + back.name
	back.sessions = 2
	back.undo = true

	exploreAll(t, []plan{back}, 0)
}

// Sessions between the two types of store, with one fault and with two writes.
func exploreLargeMigration(t *testing.T) {
	plans := slices.Concat(migrationPlans(1, [2]int{1, 0}), migrationPlans(0, [2]int{2, 0}))

	exploreAll(t, slices.DeleteFunc(plans, func(p plan) bool { return p.misfit }), 0)
}

// Each kind of session while a shared store goes back in time.
func exploreLargeRewind(t *testing.T) { exploreAll(t, rewindPlans(), 0) }

// Sessions that may pack a block: with one fault, between the two types of store, with passivation,
// and while a shared store goes back in time.
func exploreLargeDurableBlocks(t *testing.T) {
	one := [2]int{1, 0}
	plans := slices.Concat(durablePlans(1, one), migrationPlans(0, one), passivePlans(0, one), rewindPlans())

	exploreAll(t, withBlocks(slices.DeleteFunc(plans, func(p plan) bool { return p.misfit || p.born })), 0)
}
