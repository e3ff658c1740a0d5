package placement

import (
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// ExtendedTrial returns the latest rollout if its bake has ended, but its source release still mirrors the shards.
// Package rollout decides when that begins and ends.
func ExtendedTrial(t *ownership.Table) (*ownership.Rollout, bool) {
	if len(t.Rollouts) == 0 {
		return nil, false
	}

	ro := &t.Rollouts[len(t.Rollouts)-1]
	baked := ro.Phase == ownership.Finalizing || ro.Phase == ownership.Completed

	if !baked || !notes.Trial.Of(ro.Revision).Read(t).Value {
		return nil, false
	}

	return ro, true
}

// FailedOver counts the shards that have returned to the source release of a completed rollout.
func FailedOver(t *ownership.Table, ro *ownership.Rollout) int {
	count := 0

	for i := range t.Shards {
		if s := &t.Shards[i]; t.Members[s.Owner].Release == ro.From && s.Hold.Reason == "" {
			count++
		}
	}

	return count
}

// inTransition reports whether a rollout is active or in its extended trial.
func inTransition(t *ownership.Table) bool {
	_, active := t.Active()
	_, extended := ExtendedTrial(t)

	return active || extended
}
