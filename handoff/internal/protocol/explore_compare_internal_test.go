package protocol

import (
	"slices"

	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// Comparisons in the exploration: unless a mutation has damaged a copy, none may find a mismatch.

// firstVersion returns the version of the initial processes. Stores are seeded with version 0, which a comparison cannot see.
func (p *plan) firstVersion() uint64 {
	if p.compares && p.storage == ownership.StorageNone {
		return 1
	}

	return 0
}

// skipComparison lets a source commit without the comparison that it has just begun. That can only delay or abort the commit, so
// most plans leave it out: it would multiply their states, and could hide the absence of another rule.
func skipComparison(r *Replica, out *Effects) {
	if r.source.comparing == 0 {
		return
	}

	*out = slices.DeleteFunc(*out, func(e Effect) bool {
		return e.Kind == EffectSend && e.Frame.Kind == frame.KindCompare && e.Frame.Session == r.session.ID
	})

	r.source.comparing = 0
	r.propose(out)
}

func (w *world) ownComparisons(x int) {
	w.rep[x].OnMismatch(func(difference string) {
		if (w.plan.compares || w.plan.patches) && w.plan.mutate == nil {
			w.fail("I14: %s finds a mismatch: %s", nodeName(x), difference)
		}
	})
}

func (w *world) compareActions(x int, add adder) {
	if !w.plan.compares || w.compared || !w.rep[x].mirror.inSync() {
		return
	}

	add(false, func(w *world) bool {
		w.compared = true
		w.on(x, w.rep[x], func(r *Replica, _ Moment, out *Effects) { r.Compare(out) })

		return true
	}, "%s compares its copy with the mirror's", nodeName(x))
}

// dropsMember makes a target lose a member of each block, unnoticed by its census.
func dropsMember(p *plan) {
	p.compares, p.requests = true, [2]int{}
	p.mutate = func(r *Replica, e Effect, _ *Effects) {
		p := r.procs[worldKinds[0]]
		taken := p == nil || (p.mode == Mirror && p.stored == nil) // the process has not also arrived outside a block

		if e.Kind == EffectSend && e.Frame.Kind == frame.KindTaken && taken {
			r.delist(worldKinds[0])
		}
	}
}
