package rollout

import (
	"fmt"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
)

// MaxBake is the longest bake period, in milliseconds: one week.
const MaxBake = 7 * 24 * 60 * 60 * 1000

// bake returns the next commands of a baking or finalizing rollout. It waits for the bake period, then ends the
// former owners' mirrors, unless the trial is extended, and completes the rollout.
func bake(t *ownership.Table, ro *ownership.Rollout, now int64) []ownership.Command {
	share := shareOf(t, ro.To, ro.Since)
	// The bake also ends early if the source release has no node left to roll back to.
	over := ro.Phase == ownership.Finalizing || !hosted(t, ro.From)
	_, extended := placement.ExtendedTrial(t)
	mirrored := slices.ContainsFunc(t.Shards, func(s ownership.Shard) bool { return s.Mirror.Session != 0 && baked(&s) })

	// If a new owner died, its shards failed over to their mirrors and must move again.
	switch away := share.Total - share.At - share.Moving - share.Held; {
	case away > 0 && ro.Phase == ownership.Finalizing && hosted(t, ro.To):
		return send(t, ro, share, away, now)
	case away > 0:
		return advance(ro, ownership.Progressing, ro.Stage, fmt.Sprintf("%d shards left the release during the bake period", away), now)
	case ro.Phase == ownership.Baking && now-ro.Updated >= ro.Bake:
		if cmds := extendTrial(t, ro); len(cmds) > 0 {
			return cmds
		}

		return advance(ro, ownership.Finalizing, ro.Stage, "", now)
	case !over, share.Moving > 0:
		return nil
	case mirrored && !extended:
		return unmirror(t)
	}

	message := stayedMessage(ro, share)
	if ro.Ending == ownership.Superseded { // the target stays on trial for its successor
		message = strings.TrimSuffix(ro.Message+" and "+message, " and ")
	}

	return advance(ro, ownership.Completed, ro.Stage, message, now)
}

// baked reports whether the mirror of a shard is there for the bake only.
func baked(s *ownership.Shard) bool { return s.AssignedMirror.IsZero() }

// unmirror returns the commands that end the mirrors that exist only for a bake.
func unmirror(t *ownership.Table) []ownership.Command { return placement.Unmirror(t, baked) }

func stayedMessage(ro *ownership.Rollout, share Share) string {
	switch quarantined := len(ro.Ledger.Quarantined); {
	case share.Held > 0:
		return fmt.Sprintf("%d shards are held on their old owners", share.Held)
	case quarantined > 0:
		return fmt.Sprintf("%d processes could not move and are quarantined on their old owners", quarantined)
	}

	return ""
}

// Finalize returns the command that ends a rollout's bake period early. The time is in Unix
// milliseconds. Errors match [segue.ErrNotFound] for an unknown revision and
// [segue.ErrRefused] for a rollout that is not baking.
func Finalize(t *ownership.Table, revision segue.Revision, at int64) (ownership.RolloutAdvance, error) {
	return leave(t, revision, ownership.Baking, ownership.Finalizing, at)
}
