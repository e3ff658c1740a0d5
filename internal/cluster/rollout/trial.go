package rollout

import (
	"fmt"
	"time"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// MaxTrial is how long the source release of an automatic rollout keeps mirroring after the last shard has moved,
// in milliseconds, unless the bake is longer. The bake of such a rollout is short, because readiness waits for it.
// The remainder is the extended trial: the rollout has completed, but the mirrors stay until the old nodes stop.
const MaxTrial = 10 * 60 * 1000

// trialEnd returns when the extended trial of a completed rollout is due to end, in Unix milliseconds.
func trialEnd(ro *ownership.Rollout) int64 { return ro.Updated + MaxTrial - ro.Bake }

// crashedOnTrial reports whether the target of a completed rollout still runs after losing shards to the source
// release. Its other nodes may crash too, so the trial then has no time limit.
func crashedOnTrial(t *ownership.Table, ro *ownership.Rollout) bool {
	return placement.FailedOver(t, ro) > 0 && hosted(t, ro.To)
}

// DescribeTrial returns the status message of a rollout in its extended trial.
func DescribeTrial(t *ownership.Table, ro *ownership.Rollout) string {
	if crashedOnTrial(t, ro) {
		return fmt.Sprintf("%d of %d shards failed over to release %s, which keeps them and mirrors any others until its nodes stop",
			placement.FailedOver(t, ro), len(t.Shards), ro.From)
	}

	return fmt.Sprintf("release %s keeps mirroring until its nodes stop, or until %s",
		ro.From, time.UnixMilli(trialEnd(ro)).UTC().Format(time.RFC3339))
}

// CanFallBack reports whether the source release could take over from the target after a rollout has completed.
func CanFallBack(t *ownership.Table, ro *ownership.Rollout) bool {
	for _, restart := range notes.Restarts.Read(t).Value {
		if restart.Revision == ro.Revision && restart.Release == ro.To {
			return false // a major version retires the source release at completion
		}
	}

	return hosted(t, ro.From)
}

// extendTrial returns the command that keeps the mirrors of a rollout beyond its bake, or none.
func extendTrial(t *ownership.Table, ro *ownership.Rollout) []ownership.Command {
	if !ro.Automatic() || ro.Bake >= MaxTrial || !CanFallBack(t, ro) {
		return nil
	}

	return setTrial(t, ro, true)
}

// endTrial returns the command that ends an extended trial, once its time is up or the source release has stopped.
func endTrial(t *ownership.Table, ro *ownership.Rollout, now int64) []ownership.Command {
	if (now < trialEnd(ro) || crashedOnTrial(t, ro)) && hosted(t, ro.From) {
		return nil
	}

	return setTrial(t, ro, false)
}

func setTrial(t *ownership.Table, ro *ownership.Rollout, extended bool) []ownership.Command {
	cmds, _ := notes.Trial.Of(ro.Revision).Read(t).Commands(extended) // a bool always encodes and fits

	return cmds
}
