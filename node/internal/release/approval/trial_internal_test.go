package approval

import (
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

func TestASupersededTrialEndsWithoutASuccessor(t *testing.T) {
	t.Parallel()

	wait := successorWait.Milliseconds()

	for name, tt := range map[string]struct {
		next []ownership.Rollout
		now  int64
		want string
	}{
		"none so far":     {nil, wait - 1, "old"},
		"none starts":     {nil, wait, ""},
		"one is paused":   {[]ownership.Rollout{{From: "bad", To: "fix", Phase: ownership.Paused, Started: wait - 1}}, 2 * wait, "old"},
		"one is too late": {[]ownership.Rollout{{From: "bad", To: "fix", Phase: ownership.Paused, Started: wait}}, wait, ""},
		"one is rejected": {[]ownership.Rollout{{From: "bad", To: ownership.RolloutStart{To: "fix"}.Unstarted("").To, Phase: ownership.RolledBack}}, 1, ""},
	} {
		first := ownership.Rollout{From: "old", To: "bad", Phase: ownership.Completed, Ending: ownership.Superseded}
		table := &ownership.Table{Rollouts: append([]ownership.Rollout{first}, tt.next...)}

		if got, _ := fallback(table, "bad", tt.now); got != tt.want {
			t.Errorf("%s: the former release is %q, want %q", name, got, tt.want)
		}
	}
}
