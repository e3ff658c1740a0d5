package gate_test

import (
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
)

func TestContentionIsRecent(t *testing.T) {
	t.Parallel()

	const ms8 = 13 // a bucket

	busy := gate.Turns{Took: []uint64{1000}, Waits: turns(0, map[int]uint64{1: 480, ms8: 20}).Took}
	calm := gate.Turns{Took: []uint64{1000}, Waits: turns(0, map[int]uint64{1: 500}).Took}

	for bucket, samples := range map[int][]gate.Turns{
		ms8: {busy, calm},
		1:   append([]gate.Turns{busy}, slices.Repeat([]gate.Turns{calm}, 20)...),
	} {
		var o gate.Observation
		for _, s := range samples {
			o.Advance(o.Old, o.New.Plus(s))
		}

		if got, want := o.Contention(0.999), 2*time.Microsecond<<bucket; got != want {
			t.Errorf("after %d samples, contention explains %v, want %v", len(samples), got, want)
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
		if got, why := g.JudgeCrashes(&gate.Observation{OldCrashes: tt.former, NewCrashes: tt.next}); got != tt.want {
			t.Errorf("%+v: got %s, %q", tt, got, why)
		}
	}
}

func TestThirdInterruptionFails(t *testing.T) {
	t.Parallel()

	for text, failing := range map[string]int{"crashes": 3, "crashes=0": 3, "crashes=5": 7} {
		g, _ := gate.Parse(text)

		for n, want := range map[int]gate.Verdict{1: gate.Pass, failing - 1: gate.Pass, failing: gate.Fail} {
			if got, why := g.JudgeCrashes(&gate.Observation{NewCrashes: 10 * n, Interruptions: n}); got != want {
				t.Errorf("%s after %d interruptions: got %s, %q", text, n, got, why)
			}
		}
	}
}
