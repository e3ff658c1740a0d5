package protocol

import "slices"

func (w *world) mayYield(e *Effect) bool {
	return w.yields < w.plan.yields && e.Kind == EffectRun && e.Timer == ""
}

// yieldActions lets the host of x hand back a turn, and proceed with its process at any later step.
func (w *world) yieldActions(x int, add adder) {
	for i, e := range w.work[x] {
		if !w.mayYield(&e) {
			continue
		}

		add(true, func(w *world) bool {
			w.change(x)
			w.yields++
			w.yielded[x][slices.Index(worldKinds, e.Process)]++
			w.work[x] = slices.Delete(w.work[x], i, i+1)
			w.on(x, w.of(x, e.Process), func(r *Replica, at Moment, out *Effects) { r.Yield(e.Process, e.Turn, at, out) })

			return true
		}, "a turn of %s YIELDS at %s", e.Process, nodeName(x))
	}

	for i, addr := range worldKinds {
		if w.yielded[x][i] == 0 {
			continue
		}

		add(false, func(w *world) bool {
			w.change(x)
			w.yielded[x][i]--
			w.on(x, w.of(x, addr), func(r *Replica, at Moment, out *Effects) { r.Proceed(addr, at, out) })

			return true
		}, "%s proceeds at %s", addr, nodeName(x))
	}
}

// yieldPlans returns every kind of session with a turn that yields.
func yieldPlans(requests [2]int, faults int) []plan {
	plans := append(panicPlans(0, faults), plan{name: "quarantine", processes: 1, sessions: 1, misfit: true, faults: faults, atomic: true})

	for i := range plans {
		p := &plans[i]
		p.name = "a turn yields; " + p.name
		p.requests, p.yields = requests, 1
		p.panics, p.hangs = 0, false
	}

	return plans
}
