package host

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
)

// A Withholding keeps the handlers of some kinds from running.
type Withholding struct {
	Kinds []string
	Why   error
	Wrong bool // the reason is that a rollout check found this release's answers to differ from the previous one's
}

// Withhold replaces the withholding, which is nil for none. Timers that came due meanwhile fire.
func (h *Host) Withhold(w *Withholding) {
	if h.withheld.Swap(w) == nil {
		return
	}

	for shard := range h.procs {
		h.driver.Inspect(segue.ShardID(shard), func(r *handoff.Replica) {
			for p := range h.procs[shard].Values() {
				if r.Runs(p.Addr) {
					h.armAll(p)
				}
			}
		})
	}
}

// whyWithheld returns why the handlers of a kind must not run, or nil.
func (h *Host) whyWithheld(kind string) error {
	if w := h.withheld.Load(); w != nil && slices.Contains(w.Kinds, kind) {
		return w.Why
	}

	return nil
}

// AnswersWrongly reports whether a kind is withheld for its wrong answers.
func (h *Host) AnswersWrongly(kind string) bool {
	w := h.withheld.Load()

	return w != nil && w.Wrong && slices.Contains(w.Kinds, kind)
}
