package host

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// Withhold sets the withholding for a cause, or ends it if w is nil. Timers that came due during the previous one fire.
func (h *Host) Withhold(cause kind.Cause, w *kind.Withholding) {
	if h.withheld[cause].Swap(w) == nil {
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

// AnswersWrongly reports whether a kind is withheld for its wrong answers.
func (h *Host) AnswersWrongly(name string) bool {
	return h.withheld[kind.WrongAnswers].Load().Covers(name)
}
