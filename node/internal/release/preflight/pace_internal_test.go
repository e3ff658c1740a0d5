package preflight

import (
	"testing"
	"time"
)

func TestPaceOfARehearsal(t *testing.T) {
	t.Parallel()

	var p pace

	for _, tt := range []struct{ trip, took, want time.Duration }{
		{200 * time.Microsecond, time.Millisecond, 2 * time.Millisecond},
		{650 * time.Microsecond, time.Millisecond, 2 * time.Millisecond}, // still calm
		{651 * time.Microsecond, time.Millisecond, 8 * time.Millisecond},
		{100 * time.Microsecond, time.Millisecond, 2 * time.Millisecond},
		{451 * time.Microsecond, time.Millisecond, 8 * time.Millisecond}, // the shortest trip counts
		{time.Second, time.Second, maxRest},
		{100 * time.Microsecond, time.Second, maxRest},
	} {
		p.probed(tt.trip)

		if got := p.rest(tt.took); got != tt.want {
			t.Errorf("after a trip of %v, rest(%v) = %v, want %v", tt.trip, tt.took, got, tt.want)
		}
	}
}

func TestDistanceIsNotWork(t *testing.T) {
	t.Parallel()

	const ms = time.Millisecond

	for name, tt := range map[string]struct {
		cost        batchCost
		least, want time.Duration
	}{
		"neighbor":      {batchCost{here: 3 * ms, away: 2 * ms, trips: 2}, 0, 5 * ms},
		"jitter":        {batchCost{here: ms, away: 170 * ms, trips: 2}, 80 * ms, 2 * ms},
		"slow decoding": {batchCost{here: ms, away: 170 * ms, trips: 2, decoding: 4 * ms}, 80 * ms, 9 * ms},
		"slow handlers": {batchCost{here: ms, away: 280 * ms, trips: 2}, 80 * ms, 101 * ms},
	} {
		if got := tt.cost.work(tt.least); got != tt.want {
			t.Errorf("%s: work = %v, want %v", name, got, tt.want)
		}
	}
}
