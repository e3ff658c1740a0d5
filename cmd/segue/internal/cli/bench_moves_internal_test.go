package cli

import (
	"slices"
	"testing"

	"github.com/segue-cluster/segue/cmd/segue/internal/bench"
)

func TestMovesAsTable(t *testing.T) {
	t.Parallel()

	got := movesTable([]bench.Move{
		{Figure: "handoff.durable", What: "Sync: rollout", Seconds: 8, ToBaseline: 2, PauseMS: 0.5, ClientMS: 4, ToBefore: 3},
		{Figure: "redis.peace", What: "Redis", Seconds: 2},
	}).Rows
	want := [][]string{{"Sync: rollout", "8.00s", "2.00x", "0.50 ms", "4.00 ms", "3.00x"}, {"Redis", "2.00s", "", "", "", ""}}

	if !slices.EqualFunc(got, want, slices.Equal) {
		t.Errorf("rows %q, want %q", got, want)
	}
}
