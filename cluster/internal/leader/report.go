package leader

import (
	"cmp"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// report logs the progress of rollouts. Only the leader calls it, so that each change is logged once in the
// cluster.
func (w *work) report(t *ownership.Table) {
	if w.reported == nil {
		w.reported = &ownership.Rollout{}

		if k := len(t.Rollouts); k > 0 { // the latest rollout predates this leader, so do not log its start again
			w.reported.Revision = t.Rollouts[k-1].Revision

			if t.Rollouts[k-1].Phase.Ended() {
				*w.reported = t.Rollouts[k-1]
			}
		}
	}

	for i := range t.Rollouts {
		ro, last := &t.Rollouts[i], w.reported
		if ro.Revision < last.Revision || (ro.Revision == last.Revision && ro.Phase == last.Phase && ro.Stage == last.Stage) {
			continue
		}

		message, log := "rollout progressed", w.cfg.Logger.Info

		switch {
		case ro.Revision > last.Revision:
			message = "rollout started"
		case ro.Phase == ownership.Paused:
			message, log = "rollout needs an operator", w.cfg.Logger.Warn
		case ro.Phase == ownership.Failed:
			message, log = "rollout ended", w.cfg.Logger.Warn
		case ro.Phase.Ended():
			message = "rollout ended"
		}

		log(message, "revision", ro.Revision, "from", ro.From, "to", ro.To, "phase", ro.Phase.String(),
			"percent", notes.OrderOf(t, ro).Stages[ro.Stage].Shards, "started_by", ro.Actor, "because", cmp.Or(ro.Message, ro.Reason))

		reported := *ro
		w.reported = &reported
	}
}
