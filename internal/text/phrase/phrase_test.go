package phrase_test

import (
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

func TestNumbers(t *testing.T) {
	t.Parallel()

	for _, tt := range []struct{ got, want string }{
		{phrase.Count(0), "0"},
		{phrase.Count(999), "999"},
		{phrase.Count(1234567), "1,234,567"},
		{phrase.Plural(1, "shard", "shards"), "1 shard"},
		{phrase.Plural(4096, "shard", "shards"), "4,096 shards"},
		{phrase.Duration(-time.Second), "0s"},
		{phrase.Duration(8*time.Minute + 30*time.Second), "8m30s"},
		{phrase.Duration(146 * time.Hour), "6d2h"},
		{phrase.Took(4210 * time.Millisecond), "4.2s"},
		{phrase.Millis(0.421), "0.42ms"},
	} {
		if tt.got != tt.want {
			t.Errorf("got %q, want %q", tt.got, tt.want)
		}
	}
}

// The suggested commands depend on the rollout's phase.
func TestNext(t *testing.T) {
	t.Parallel()

	for _, tt := range []struct {
		phase admin.Phase
		want  string
	}{
		{admin.Progressing, "segue rollout status 7 --watch, segue rollout abort 7"},
		{admin.Paused, "segue rollout resume 7, segue rollout abort 7"},
		{admin.Gating, "segue rollout resume 7, segue rollout abort 7"},
		{admin.Baking, "segue rollout undo, segue rollout finalize 7"},
		{admin.RollingBack, "segue rollout status 7 --watch"},
	} {
		if got := strings.Join(phrase.Next(&admin.RolloutSummary{Revision: 7, Phase: tt.phase}), ", "); got != tt.want {
			t.Errorf("Next(%s) = %s, want %s", tt.phase, got, tt.want)
		}
	}
}
