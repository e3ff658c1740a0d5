package approval

import (
	"testing"

	"github.com/segue-cluster/segue"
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

// A release that owns every shard counts as approved, also if it has got them by a failover after its undo.
func TestFailoverDoesNotEndTheTrialOfAnUndoneRelease(t *testing.T) {
	t.Parallel()

	for draining, want := range map[bool]string{false: "old", true: ""} {
		old, bad := segue.NodeID{1}, segue.NodeID{2}

		table := ownership.New()
		table.Members[old] = ownership.Member{Node: old, Inc: 1, Release: "old", Hosting: true, Draining: draining}
		table.Members[bad] = ownership.Member{Node: bad, Inc: 2, Release: "bad", Hosting: true}
		table.Shards = []ownership.Shard{{Owner: bad, OwnerInc: 2}}
		table.Rollouts = []ownership.Rollout{
			{Revision: 1, From: "old", To: "bad", Phase: ownership.Completed, Since: 3},
			{Revision: 2, From: "bad", To: "old", Phase: ownership.Completed, Since: 4, Undoes: 1},
		}

		if got, _ := fallback(table, "bad", 0); got != want {
			t.Errorf("the old host drains: %t; the former release is %q, want %q", draining, got, want)
		}
	}
}
