package host

import "github.com/segue-cluster/segue/handoff"

// admitArrival reports whether a throttled task starts now. A turn never waits for other arrivals, because its process could
// neither serve nor be saved meanwhile. Instead the turn ends at once without effect, and a restore task waits in the queue
// and then starts a new turn.
func (h *Host) admitArrival(t *task) bool {
	p, e := t.works[0].p, &t.works[0].effect
	if e.Kind != handoff.EffectRun {
		return h.arrivals.Enter(t)
	}

	if h.arrivals.TryEnter() {
		return true
	}

	t.block = func() {
		defer h.excess.Leave(h.work.do)

		h.driver.Ran(p.shard, p.Addr, e.Turn, new(noop()))

		again := h.work.task() // the new task replaces t in Host.working
		again.throttled = true
		again.add(p, &handoff.Effect{Kind: handoff.EffectRestore})

		if h.arrivals.Enter(again) {
			h.work.do(again)
		}
	}

	return h.excess.Enter(t)
}
