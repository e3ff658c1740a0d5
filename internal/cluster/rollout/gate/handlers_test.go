package gate_test

import (
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
)

func TestHandlers(t *testing.T) {
	t.Parallel()

	runs := func(succeeded, failed uint64) map[string]gate.Runs {
		return map[string]gate.Runs{"cart.add": {Succeeded: 1e5}, "cart.refund": {Succeeded: succeeded, Failed: failed, Sample: "no\ncard"}}
	}

	for name, tc := range map[string]struct {
		history, recent, next map[string]gate.Runs
		oldTimers, newTimers  uint64
		want                  gate.Verdict
		why                   string
	}{
		"a rare handler always fails": {
			history: runs(40, 0), next: runs(0, 5), want: gate.Fail,
			why: `cart.refund failed in 5 of 5 runs on the new release, in 0 of 40 on the old; sample error: "no\ncard"`,
		},
		"too few failures":              {history: runs(40, 0), next: runs(0, 4), want: gate.Pass},
		"it often fails":                {history: runs(1000, 10), next: runs(80, 20), want: gate.Fail, why: "20 of 100"},
		"it has always failed":          {history: runs(0, 3), next: runs(0, 500), want: gate.Pass},
		"it fails as often as before":   {history: runs(700, 300), next: runs(65, 35), want: gate.Pass},
		"it fails on both releases now": {history: runs(1e5, 2), recent: runs(0, 2), next: runs(0, 30), want: gate.Pass},
		"a new handler always fails":    {history: runs(0, 0), next: runs(0, 10), want: gate.Fail, why: "in 0 of 0 on the old"},
		"a new handler sometimes fails": {history: runs(0, 0), next: runs(1, 10), want: gate.Pass},
		"timers fail":                   {history: runs(0, 0), next: runs(0, 0), newTimers: 4300, want: gate.Fail, why: "4.30%"},
		"timers fail on both":           {history: runs(0, 0), next: runs(0, 0), oldTimers: 4300, newTimers: 4300, want: gate.Pass},
		"the old Segue counts neither":  {next: runs(0, 4300), newTimers: 4300, want: gate.Pass},
	} {
		g, err := gate.Parse("errors")
		if err != nil {
			t.Fatal(err)
		}

		o := gate.Observation{History: tc.history}
		o.Advance(gate.Turns{Took: []uint64{1e5}, FailedTimers: tc.oldTimers, Handlers: tc.recent},
			gate.Turns{Took: []uint64{1e5}, FailedTimers: tc.newTimers, Handlers: tc.next})

		if got, why := g.Evaluate(&o); got != tc.want || !strings.Contains(why, tc.why) {
			t.Errorf("%s: %v (%s), want %v with %q", name, got, why, tc.want, tc.why)
		}
	}
}
