package major

import (
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

func TestRetirementLastsUntilARolloutReturns(t *testing.T) {
	t.Parallel()

	for next, want := range map[string]string{"2.0.1": "1.0.0", "1.0.0": ""} {
		table := &ownership.Table{Rollouts: []ownership.Rollout{
			{Revision: 1, From: "1.0.0", To: "2.0.0", Phase: ownership.Completed},
			{Revision: 2, From: "2.0.0", To: next},
		}}

		if got := retiredBy(table, notes.Restart{Revision: 1, Release: "2.0.0", From: 1, To: 2}); got != want {
			t.Errorf("during a rollout to %s, the retired release is %q, want %q", next, got, want)
		}
	}
}
