package host

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// Withhold sets the withholding for a cause, or ends it if w is nil. Timers that came due during the previous one fire.
func (h *Host) Withhold(cause kind.Cause, w *kind.Withholding) {
	before := h.withheld[cause].Swap(w)
	if before != nil && (w == nil || cause != kind.Unapproved) {
		h.work.group.Go(func() { h.resume(cause == kind.Unapproved) })
	}
}

// resume arms the timers of all processes. With held, it also has those decoded that the node has only held.
func (h *Host) resume(held bool) {
	for i := range h.procs {
		var entries []*Entry

		shard := segue.ShardID(i)
		h.driver.Inspect(shard, func(*handoff.Replica) { entries = h.Entries(shard) })

		for _, e := range entries {
			h.driver.InspectAt(shard, e.Addr, func(r *handoff.Replica) { // a quarantined process has a replica of its own
				p, _ := h.procs[shard].Get(e.Addr)
				if p == nil || !r.Runs(p.Addr) {
					return
				}

				h.armAll(p)
				h.resumeExpiry(p)

				if held {
					h.schedule(p, nil, arrivalTimer, h.now())
				}
			})
		}
	}
}

// Holding reports whether the node only holds its processes.
func (h *Host) Holding() bool { return h.withheld[kind.Unapproved].Load() != nil }

// admitHeld returns why a turn may not run while the node only holds its processes. The turns that it admits pass on messages and
// records, and run no code of the service.
func (h *Host) admitHeld(p *process, b *builtin) error {
	if !h.Holding() || (b != nil && b.held) {
		return nil
	}

	return h.withheld.Why(p.Addr.Kind)
}

// AnswersWrongly reports whether a kind is withheld for its wrong answers.
func (h *Host) AnswersWrongly(name string) bool {
	return h.withheld[kind.WrongAnswers].Load().Covers(name)
}
