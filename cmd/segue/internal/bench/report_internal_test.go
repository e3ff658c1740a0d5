package bench

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

// The median is one of the measured values, and the sample size is the smallest of all runs.
func TestMedians(t *testing.T) {
	t.Parallel()

	var r Report

	for i, c := range []struct {
		value  float64
		sample uint64
		median float64
	}{{5, 10, 5}, {3, 7, 3}, {9, 30, 5}, {4, 8, 4}} {
		r.add("a", "ms", c.value, c.sample, "things")

		if got := r.Figure("a").Median; got != c.median {
			t.Errorf("the median of %d runs is %v, want %v", i+1, got, c.median)
		}
	}

	want := []Figure{{Name: "a", Unit: "ms", Median: 4, Runs: []float64{5, 3, 9, 4}, Sample: 7, Of: "things"}}
	if diff := cmp.Diff(want, r.Figures); diff != "" {
		t.Errorf("figures (-want +got):\n%s", diff)
	}
}
