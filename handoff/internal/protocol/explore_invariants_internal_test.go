package protocol

import (
	"slices"
	"strings"

	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// check is I2 and I3, in every state.
func (w *world) check() {
	for x := range 2 {
		for _, r := range w.replicas(x) {
			w.checkIndex(r)
		}
	}

	if w.plan.storage != ownership.StorageNone {
		w.checkDurable()
	}

	if w.plan.covers {
		w.checkCovered()
	}

	if w.gone {
		return
	}

	for i := range w.plan.processes {
		owners := 0

		for x := range 2 {
			for _, r := range w.replicas(x) {
				p := r.peek(worldKinds[i])
				if w.dead[x] || w.expired[x] || p == nil || p.mode != Local || !r.Owns() || (p.lost && r.Loading()) || p.work == workLoad {
					continue
				}

				owners++

				if state := w.history(x, i, p); !w.lost[i] && p.work != workActivate && !strings.HasPrefix(state, w.acked[i]) {
					w.fail("I2: the owner %s has %q, but a client saw %q", nodeName(x), state, w.acked[i])
				}
			}
		}

		if owners > 1 {
			w.fail("I3: two owners may execute process %d", i)
		}

		w.checkCopy(i)
	}
}

// checkIndex compares the index of a replica's entries with a scan.
func (w *world) checkIndex(r *Replica) {
	count := r.Count() - r.dir.Len()
	turns := 0
	entries := -len(r.procs)

	for range r.running() {
		turns++
	}

	for _, c := range r.index.kinds {
		entries += c.entries
	}

	for _, p := range r.procs {
		if p.present() {
			count--
		}

		if p.work == workTurn {
			turns--
		}
	}

	if found := r.recount(); found != r.census && r.role != Forwarding {
		w.fail("the census counts %d processes, but the replica holds %d", r.census.Count, found.Count)
	}

	if count != 0 || turns != 0 || entries != 0 {
		w.fail("the index is off by %d processes, %d turns and %d entries", count, turns, entries)
	}
}

// checkCopy is I2 of a mirror.
func (w *world) checkCopy(i int) {
	for x := range 2 {
		m, p := w.top().Shards[0].Mirror, w.rep[x].peek(worldKinds[i])
		if m.Session == 0 || m.Node != nodeID(x) || w.dead[x] {
			continue
		}

		if p == nil && w.rep[x].pairedMirror() && slices.Contains(w.in(w.top(), 0), i) {
			w.fail("I7: %s is the mirror and lacks process %d", nodeName(x), i)
		}

		if p == nil || p.mode != Mirror {
			continue
		}

		if state := w.history(x, i, p); !w.lost[i] && !strings.HasPrefix(state, w.acked[i]) {
			w.fail("I2: the mirror %s has %q, but a client saw %q", nodeName(x), state, w.acked[i])
		}
	}
}

// checkSwapBack is I8. A replica ignores the frames of an earlier session.
func (w *world) checkSwapBack(r *Replica, f *frame.Frame) {
	if f.Kind != frame.KindSwapBack || f.Session != r.session.ID || !r.role.target() {
		return
	}

	if p := r.procs[f.Process]; p == nil || p.mode != Mirror || p.ver != f.Ver {
		w.fail("I8: a process is handed back that the mirror does not have like that")
	}
}
