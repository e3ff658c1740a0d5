package protocol

import "github.com/segue-cluster/segue/internal/cluster/ownership"

// leaseActions: the leader suspends a node whose lease has ended, and lets it
// resume when it hears it again.
func (w *world) leaseActions(x int, add adder) {
	if !w.plan.suspends {
		return
	}

	t := w.top()
	id := nodeID(x)
	inc := peer(x).Inc
	over := w.dead[x] || w.expired[x] || (w.cut[x] && w.breaks("lease ended before suspend"))

	switch {
	case !t.Live(id, inc):
	case !t.Serves(id, inc):
		if w.connected(x) {
			add(false, func(w *world) bool {
				w.duty = 0
				w.commit(ownership.Resume{Node: id, Inc: inc})

				return true
			}, "the leader lets %s resume", nodeName(x))
		}
	case over && w.suspended < w.faults: // once for each fault
		add(false, func(w *world) bool {
			w.suspended++
			w.answerFor(x)
			w.commit(ownership.Suspend{Node: id, Inc: inc})

			return true
		}, "the leader suspends %s", nodeName(x))
	}

	knows := w.tables[w.at[x]].Index >= t.Members[id].Resumed || w.breaks("resume in the own log before a lease")
	if w.connected(x) && w.expired[x] && t.Serves(id, inc) && knows {
		add(false, func(w *world) bool { w.lease(x); return true }, "%s gets a lease", nodeName(x))
	}
}

// lease gives x a lease after it had none.
func (w *world) lease(x int) {
	w.expired[x] = false

	for _, r := range w.replicas(x) {
		w.on(x, r, (*Replica).Leased)
	}
}

// answerFor notes for which shards of x, which is fenced or suspended, its partner could take over.
func (w *world) answerFor(x int) {
	for id, s := range w.top().All() {
		if _, _, heir := w.top().Heir(id); s.Owner == nodeID(x) && heir && !w.dead[1-x] {
			w.duty |= 1 << id
		}
	}
}
