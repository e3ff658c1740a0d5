package preflight

import (
	"testing"
	"time"
)

func TestPaceOfARehearsal(t *testing.T) {
	t.Parallel()

	const us, ms = time.Microsecond, time.Millisecond

	p := pace{budget: 2 * ms}

	for _, tt := range []struct{ trip, wait, took, want time.Duration }{
		{200 * us, 0, ms, 0},
		{2400 * us, 500 * us, ms, 0}, // within the budget
		{2401 * us, 0, ms, 2 * ms},
		{200 * us, 501 * us, ms, 2 * ms},
		{100 * us, 0, time.Second, 0},
		{2201 * us, 0, ms, 2 * ms}, // the shortest trip counts
		{time.Second, 0, time.Second, maxRest},
	} {
		p.probed(tt.trip, tt.wait)

		if got := p.rest(tt.took); got != tt.want {
			t.Errorf("after a trip of %v and a wait of %v, rest(%v) = %v, want %v", tt.trip, tt.wait, tt.took, got, tt.want)
		}
	}
}

// A large batch of a slow kind would exceed the time limit of its request.
func TestOnlyFastKindsGetLargeBatches(t *testing.T) {
	t.Parallel()

	p := pace{budget: 2 * time.Millisecond}

	for range 5 {
		p.completed("fast", time.Millisecond)
		p.completed("slow", time.Second)
	}

	for kind, want := range map[string]int{"fast": maxBatch, "slow": minBatch, "unknown": minBatch} {
		if p.full(kind, want-1, 0) || !p.full(kind, want, 0) || !p.full(kind, 1, want<<10) {
			t.Errorf("kind %s has batches of %d, want %d processes or KiB", kind, p.sizes[kind], want)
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
