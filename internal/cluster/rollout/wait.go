package rollout

import (
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// MaxStageTime is the longest wait between stages, in milliseconds: one week.
const MaxStageTime = MaxBake

// awaitsNodes ends the message of an automatic rollout that has reached a stage.
//
// Kept for 0.7.0: it shows only a message with this ending.
const awaitsNodes = "; continuing once this stage has passed and enough new nodes have joined"

// reached ends a stage that is not the last one.
func reached(t *ownership.Table, ro *ownership.Rollout, now int64) []ownership.Command {
	o := notes.OrderOf(t, ro)
	done, next := o.Describe(ro.Stage), o.Describe(ro.Stage+1)
	wait := o.Wait(ro.Stage, ro.StageTime)

	switch wait {
	case 0:
		return advance(ro, ownership.Progressing, ro.Stage+1, "", now)
	case ownership.StageHold:
		return advance(ro, ownership.Paused, ro.Stage, fmt.Sprintf("reached %s; resume to continue to %s", done, next), now)
	}

	if ro.Automatic() {
		return advance(ro, ownership.Gating, ro.Stage, "reached "+done+awaitsNodes, now)
	}

	message := fmt.Sprintf("reached %s; continuing to %s at %s UTC", done, next, time.UnixMilli(now+wait).UTC().Format(time.DateTime))
	if len(ro.Gates) > 0 {
		message += " if its gates pass"
	}

	return advance(ro, ownership.Gating, ro.Stage, message, now)
}

// waitBetweenStages handles the wait between stages. If the target release falls below the stage's share, for
// example because a node died, the stage and its wait start again.
func waitBetweenStages(t *ownership.Table, ro *ownership.Rollout, now int64) []ownership.Command {
	switch share, missing := progress(t, ro); {
	case missing > 0:
		return advance(ro, ownership.Progressing, ro.Stage,
			fmt.Sprintf("%d shards left the release during the wait between stages", missing), now)
	case deserted(t, ro, share):
		return send(t, ro, share, 0, now)
	case share.Moving > 0 || now-ro.Updated < stageTime(t, ro) || len(ro.Gates) > 0: // with gates, [Judge] ends the wait
		return sendNeeded(t, ro)
	}

	return advance(ro, ownership.Progressing, ro.Stage+1, "", now)
}

// stageTime returns the wait after the current stage, in milliseconds.
func stageTime(t *ownership.Table, ro *ownership.Rollout) int64 {
	return notes.OrderOf(t, ro).Wait(ro.Stage, ro.StageTime)
}

// Pause returns the command that stops a rollout from assigning more shards. It has no effect
// on a paused rollout. The time is in Unix milliseconds.
//
// Errors match [segue.ErrNotFound] for an unknown revision and [segue.ErrRefused] if nothing
// is left to pause.
func Pause(t *ownership.Table, revision segue.Revision, message string, at int64) (ownership.RolloutAdvance, error) {
	none := ownership.RolloutAdvance{}
	ro, ok := t.Rollout(revision)

	switch {
	case !ok:
		return none, fmt.Errorf("rollout %d does not exist: %w", revision, segue.ErrNotFound)
	case ro.Phase.Ended():
		return none, fmt.Errorf("rollout %d has ended as %s: %w", revision, ro.Phase, segue.ErrRefused)
	case ro.Back():
		return none, fmt.Errorf("rollout %d is %s, and a rollback cannot be paused: %w", revision, ro.Phase, segue.ErrRefused)
	case ro.Phase == ownership.Baking, ro.Phase == ownership.Finalizing:
		return none, fmt.Errorf("rollout %d is %s and all shards have moved; use undo to roll it back: %w",
			revision, ro.Phase, segue.ErrRefused)
	}

	return ownership.RolloutAdvance{
		Revision: revision, FromPhase: ro.Phase, FromStage: ro.Stage, Phase: ownership.Paused, Stage: ro.Stage, Message: clip(message),
		At: at,
	}, nil
}

// Resume returns the command that continues a paused or waiting rollout, with the next stage if the current one is
// complete. If the rollout has exceeded its limit of quarantined processes ([ownership.Budget]), those quarantined
// so far no longer count. The time is in Unix milliseconds. Errors match [segue.ErrNotFound] and
// [segue.ErrRefused].
func Resume(t *ownership.Table, revision segue.Revision, at int64) (ownership.RolloutAdvance, error) {
	from := ownership.Paused

	ro, ok := t.Rollout(revision)
	if ok && ro.Phase == ownership.Gating {
		from = ownership.Gating
	}

	cmd, err := leave(t, revision, from, ownership.Progressing, at)
	if err != nil {
		return cmd, err
	}

	if share, missing := progress(t, ro); missing <= 0 && share.Moving == 0 && ro.Stage+1 < len(ro.Stages) {
		cmd.Stage++
	}

	return cmd, nil
}

// Promote is [Resume], but skips to the last stage. It also applies to a rollout in the middle
// of a stage.
func Promote(t *ownership.Table, revision segue.Revision, at int64) (ownership.RolloutAdvance, error) {
	from := ownership.Paused

	ro, ok := t.Rollout(revision)
	if ok && (ro.Phase == ownership.Gating || ro.Phase == ownership.Progressing) {
		from = ro.Phase
	}

	cmd, err := leave(t, revision, from, ownership.Progressing, at)
	if err == nil {
		cmd.Stage = len(ro.Stages) - 1
	}

	return cmd, err
}
