package rollout

import (
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/wire"
)

// DefaultStages returns the default stages, as cumulative percentages of all shards.
func DefaultStages() []uint8 { return []uint8{5, 50, 100} }

// Step returns the commands that advance the active rollout, or none if it has to wait.
// Without a rollout or an extended trial, it ends the mirrors that are not required. The time is in Unix
// milliseconds.
func Step(t *ownership.Table, at int64) []ownership.Command {
	ro, ok := t.Active()
	if !ok {
		if completed, extended := placement.ExtendedTrial(t); extended {
			return endTrial(t, completed, at)
		}

		return unmirror(t)
	}

	switch ro.Phase {
	case ownership.Progressing:
		return forward(t, ro, at)
	case ownership.Gating:
		return waitBetweenStages(t, ro, at)
	case ownership.Baking, ownership.Finalizing:
		return bake(t, ro, at)
	case ownership.Aborting:
		return advance(ro, ownership.RollingBack, ro.Stage, ro.Message, at)
	case ownership.RollingBack:
		return back(t, ro, at)
	case ownership.Pending, ownership.Preflight, ownership.Rehearsing, ownership.Paused,
		ownership.Completed, ownership.RolledBack, ownership.Failed:
	}

	return nil
}

func advance(ro *ownership.Rollout, to ownership.Phase, stage int, message string, at int64) []ownership.Command {
	return []ownership.Command{ownership.RolloutAdvance{
		Revision: ro.Revision, FromPhase: ro.Phase, FromStage: ro.Stage, Phase: to, Stage: stage, Message: clip(message), At: at,
	}}
}

// hosted reports whether a release has a node that may receive shards.
func hosted(t *ownership.Table, release string) bool {
	return len(placement.Eligible(t, placement.OfRelease(release))) > 0
}

// clip truncates a message to the table's length limit. A message can exceed it by quoting a name or reason that
// is itself as long as the limit.
func clip(message string) string { return wire.Clip(message, ownership.MaxTextLen) }
