package phrase

import (
	"fmt"
	"strings"
	"time"

	"github.com/segue-cluster/segue/admin"
)

// SlowFlag is the code of a member's flag that repeats a reason of the status about its processors, disk or network.
const SlowFlag = "slow"

// Code makes a code of the API readable.
func Code(code string) string { return strings.ReplaceAll(code, "_", " ") }

// Shards formats the shard counts that are not zero.
func Shards(c admin.ShardCounts) string {
	var words []string

	for _, w := range [...]struct {
		n    int
		what string
	}{{c.Owned, "owned"}, {c.Moving, "moving"}, {c.Held, "held"}, {c.Waiting, "waiting"}, {c.Unowned, "unowned"}, {c.Lost, "lost"}} {
		if w.n > 0 {
			words = append(words, fmt.Sprintf("%d %s", w.n, w.what))
		}
	}

	if len(words) == 0 {
		return "none"
	}

	return strings.Join(words, ", ")
}

// Next returns the commands that an operator can run on a rollout in progress.
func Next(ro *admin.RolloutSummary) []string {
	watch := fmt.Sprintf("segue rollout status %d --watch", ro.Revision)
	abort := fmt.Sprintf("segue rollout abort %d", ro.Revision)

	switch ro.Phase { //nolint:exhaustive // other phases get the default commands below
	case admin.Baking:
		return []string{"segue rollout undo", fmt.Sprintf("segue rollout finalize %d", ro.Revision)}
	case admin.RollingBack:
		return []string{watch}
	case admin.Paused, admin.Gating:
		return []string{fmt.Sprintf("segue rollout resume %d", ro.Revision), abort}
	}

	return []string{watch, abort}
}

// StageTime formats how long a rollout waits after each stage.
func StageTime(ms int64) string {
	if ms == admin.StageHold {
		return "after each stage, until resumed"
	}

	return Took(time.Duration(ms)*time.Millisecond) + " after each stage"
}

// Bake formats a rollout's bake period and, while it bakes, the time left.
func Bake(ro *admin.RolloutSummary, now time.Time) string {
	bake := time.Duration(ro.BakeMS) * time.Millisecond
	if ro.Phase != admin.Baking {
		return Took(bake)
	}

	left := bake - now.Sub(ro.Updated)
	if len(ro.Gates) > 0 && left < -time.Second {
		return fmt.Sprintf("%s, extended by %s so far; undo still moves no state", Took(bake), Duration(-left))
	}

	return fmt.Sprintf("%s, %s left; until then undo moves no state", Took(bake), Took(max(left, 0)))
}
