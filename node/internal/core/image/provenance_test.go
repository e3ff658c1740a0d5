package image_test

import (
	"testing"

	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/node/internal/core/image"
)

func TestStandingAgainstARetainedCopy(t *testing.T) {
	t.Parallel()

	type (
		from = image.Provenance
		at   = coverage.Position
	)

	const untouched, written = 11, 12

	embedded := from{Position: at{Epoch: 3, Writes: 50}, Ver: 10, Epoch: 5, Untouched: untouched}
	shared := from{Ver: 10, Holder: 2, Epoch: 5, Untouched: untouched}
	newer := at{Epoch: 4, Writes: 1}

	for name, c := range map[string]struct {
		running, saved from
		ver            uint64
		want           image.Standing
	}{
		"newer copy":                 {embedded, from{Position: newer, Ver: 12}, untouched, image.Outdated},
		"started again in the copy":  {embedded, from{Position: newer, Ver: 1}, untouched, image.Outdated},
		"same copy":                  {embedded, from{Position: embedded.Position, Ver: 10}, untouched, image.UpToDate},
		"older copy":                 {embedded, from{Position: at{Epoch: 3, Writes: 49}, Ver: 99}, untouched, image.UpToDate},
		"written on both sides":      {embedded, from{Position: newer, Ver: 12}, written, image.Conflicting},
		"written only since":         {embedded, from{Position: newer, Ver: 10}, written, image.UpToDate},
		"copy of the resumed shard":  {embedded, from{Position: at{Epoch: 5, Writes: 1}, Ver: 12}, written, image.UpToDate},
		"copy without a position":    {embedded, from{Ver: 12}, untouched, image.Conflicting},
		"copy of another generation": {embedded, from{Log: 1, Position: newer, Ver: 12}, untouched, image.Conflicting},
		"last owner of a store":      {shared, from{Position: newer, Ver: 12, Holder: 2}, untouched, image.Outdated},
		"earlier owner of a store":   {shared, from{Position: at{Epoch: 3, Writes: 1}, Ver: 12, Holder: 1}, untouched, image.Conflicting},
		"version that the store has": {shared, from{Position: newer, Ver: 10, Holder: 2}, untouched, image.UpToDate},
	} {
		if got := c.running.Against(&c.saved, c.ver); got != c.want {
			t.Errorf("%s: Against() = %d, want %d", name, got, c.want)
		}
	}
}
