package leader

import (
	"math"
	"slices"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
)

// extendBake returns the table from which the next step of a rollout is derived. While the gates hold the bake, which they do
// for a limited time, that is a copy in which the bake has no end. It still ends when the last old node stops.
func extendBake(t *ownership.Table, j *rollout.Judgement) *ownership.Table {
	if ro, ok := t.Active(); !ok || ro.Phase != ownership.Baking || ro.Revision != j.Revision || !j.Holds {
		return t
	}

	extended := *t
	extended.Rollouts = slices.Clone(t.Rollouts)

	ro, _ := extended.Active()
	ro.Bake = math.MaxInt64

	return &extended
}
