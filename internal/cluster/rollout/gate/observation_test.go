package gate_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
)

func TestLatencyOverTime(t *testing.T) {
	t.Parallel()

	const us64, ms8, ms65 = 6, 13, 16 // buckets

	waits := func(w gate.Turns, buckets map[int]uint64) gate.Turns {
		w.Waits = turns(0, buckets).Took

		return w
	}
	times := func(n int, w gate.Turns) []gate.Turns { return slices.Repeat([]gate.Turns{w}, n) }
	fast, tail := turns(0, map[int]uint64{us64: 1000}), turns(0, map[int]uint64{us64: 900, ms8: 100})
	contended := map[int]uint64{1: 480, ms8: 20}

	for name, tt := range map[string]struct {
		samples []gate.Turns
		want    gate.Verdict
		says    string
	}{
		"fast":                    {times(1, fast), gate.Pass, "0.00% of 1000"},
		"slow for a moment":       {times(4, tail), gate.NoData, "slow in 4 intervals"},
		"slow for long":           {times(5, tail), gate.Fail, "10.00% of 5000"},
		"slow while warming up":   {slices.Concat(times(3, tail), times(3, fast)), gate.Pass, "only 3 of 6"},
		"slow after a good start": {slices.Concat(times(1000, fast), times(11, tail)), gate.Fail, "of 20000"},
		"slow with few calls":     {times(50, turns(0, map[int]uint64{ms8: 10})), gate.Fail, "100.00% of 500"},
		"busy machine":            {times(20, waits(tail, contended)), gate.Pass, "2000 turns delayed by CPU contention"},
		"slow on a busy machine":  {times(5, waits(turns(0, map[int]uint64{us64: 900, ms65: 100}), contended)), gate.Fail, "10.00%"},
		"burns CPU":               {times(5, waits(turns(0, map[int]uint64{ms8: 1000}), contended)), gate.Fail, "100.00%"},
	} {
		g, _ := gate.Parse("latency")

		var o gate.Observation
		for _, s := range tt.samples {
			o.Advance(o.Old.Plus(fast), o.New.Plus(s))
		}

		if got, why := g.Evaluate(&o); got != tt.want || !strings.Contains(why, tt.says) {
			t.Errorf("%s: got %s, %q, want %s, %q", name, got, why, tt.want, tt.says)
		}
	}
}

func TestCrashes(t *testing.T) {
	t.Parallel()

	for _, tt := range []struct {
		gate         string
		former, next int
		want         gate.Verdict
	}{
		{"crashes", 0, 1, gate.Pass},
		{"crashes", 0, 2, gate.Fail},
		{"crashes", 1, 2, gate.Pass},
		{"crashes=0", 0, 1, gate.Fail},
		{"crashes=5", 0, 5, gate.Pass},
	} {
		g, _ := gate.Parse(tt.gate)
		if got, why := g.Evaluate(&gate.Observation{OldCrashes: tt.former, NewCrashes: tt.next}); got != tt.want {
			t.Errorf("%+v: got %s, %q", tt, got, why)
		}
	}
}
