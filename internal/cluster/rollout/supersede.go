package rollout

import (
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// Supersede returns the command that ends the active rollout, so that the one in r can start. It reports done,
// without a command, if no rollout is active or the active one is already ending. A baking rollout is finalized, a
// rollout that undoes another is left to finish (and resumed if it waits), and any other is rolled back. A rollout that
// is finalized or rolled back is marked as [ownership.Superseded], with a remark such as "by ops".
// The time is in Unix milliseconds.
//
// Errors are those of [Abort] and [Start]. In addition, a rollout cannot be superseded by one
// to its own source release.
func Supersede(t *ownership.Table, r Request, remark string, at int64) (cmd ownership.RolloutAdvance, done bool, err error) {
	ro, busy := t.Active()
	_, again := t.Requested(r.ID)
	message := clip(ownership.Superseded.Message(r.To) + " " + remark)

	switch {
	case !busy, again, ro.Back(), ro.Phase == ownership.Finalizing:
		return cmd, true, nil
	case !hosted(t, r.To):
		return cmd, false, unhosted(t, r.To)
	case ro.Undoes != 0 && ro.Phase != ownership.Baking:
		if ro.Phase != ownership.Paused && ro.Phase != ownership.Gating {
			return cmd, true, nil
		}

		cmd, err = Resume(t, ro.Revision, at)
	case r.To == ro.From:
		way := "abort"
		if ro.Phase == ownership.Baking {
			way = "undo"
		}

		return cmd, false, fmt.Errorf("rollout %d started from release %s; use %s to return to it: %w",
			ro.Revision, r.To, way, segue.ErrRefused)
	case ro.Phase == ownership.Baking:
		cmd, err = Finalize(t, ro.Revision, at)
		cmd.Message = message
	default:
		cmd, err = Abort(t, ro.Revision, message, at)
	}

	return cmd, false, err
}
