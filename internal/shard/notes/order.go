package notes

import (
	"fmt"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// unheldWait is the wait after each stage that an [Ordering] appends to those that an operator holds.
const unheldWait = 30 * time.Second

// An Ordering says how a rollout keeps the code of one release from calling what the other lacks. It is zero if both
// releases have the same messages. See docs/internals/features.md.
type Ordering struct {
	// Request is the rollout's request ID; see [ChosenShards].
	Request string `json:"request"`
	// Adds is set if the target release has something that the source lacks, and Removes in the opposite case.
	Adds    bool `json:"adds,omitempty"`
	Removes bool `json:"removes,omitempty"`

	// Order is nil if shards and clients move together. Otherwise Stages takes the place of the rollout's percentages.
	Order  *admin.Order `json:"order,omitempty"`
	Stages []Stage      `json:"stages,omitempty"`
	// Added counts the stages beyond those that were requested.
	Added int `json:"added,omitempty"`
}

// A Stage has the percentages of the shards and of the clients that belong to the target release.
type Stage struct {
	Shards  uint8 `json:"s"`
	Clients uint8 `json:"c"`
}

// OrderOf returns the ordering of a rollout, with a [Stage] for each of its stages.
func OrderOf(t *ownership.Table, ro *ownership.Rollout) Ordering {
	o := Order.Of(ro.Revision).Read(t).Value
	if o.Request != ro.Request || (o.Order != nil && len(o.Stages) != len(ro.Stages)) {
		o = Ordering{}
	}

	if o.Order == nil {
		o.Stages = Together(ro.Stages)
	}

	return o
}

// Together returns stages in which shards and clients have the same percentages.
func Together(percentages []uint8) []Stage {
	stages := make([]Stage, len(percentages))
	for i, p := range percentages {
		stages[i] = Stage{p, p}
	}

	return stages
}

// First returns what moves first, or "".
func (o Ordering) First() admin.First {
	if o.Order == nil {
		return ""
	}

	return o.Order.First
}

// Before returns the stage that precedes one. It is zero for the first.
func (o Ordering) Before(stage int) Stage {
	if stage == 0 {
		return Stage{}
	}

	return o.Stages[stage-1]
}

// Describe returns the percentages of a stage for a message.
func (o Ordering) Describe(stage int) string {
	s := o.Stages[stage]
	if o.Order == nil {
		return fmt.Sprintf("%d%%", s.Shards)
	}

	return fmt.Sprintf("%d%% of shards and %d%% of clients", s.Shards, s.Clients)
}

// Wait returns the wait after a stage, given the requested one, in milliseconds. The added stages do not lengthen a
// rollout, and need no further resume.
func (o Ordering) Wait(stage int, requested int64) int64 {
	waits := int64(len(o.Stages) - 1)
	own := waits - int64(o.Added)

	switch {
	case o.Added == 0:
		return requested
	case requested != ownership.StageHold:
		return (requested*own + waits - 1) / waits
	case int64(stage) < own:
		return ownership.StageHold
	}

	return unheldWait.Milliseconds()
}
