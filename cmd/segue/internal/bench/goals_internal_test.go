package bench

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

// A goal is judged by the median, and lists the machine's delay and the peers' results. Unmeasured goals are
// omitted.
func TestJudge(t *testing.T) {
	t.Parallel()

	var r Report

	for name, values := range map[string][]float64{
		"handoff.large.wall.to_tls":          {9, 1.2, 1.1},
		"redis.large.wall.to_tls":            {1.7, 1.6, 1.8},
		"handoff.peace.wall.to_redis":        {1.6, 1.4, 1.7},
		"machine.hiccup.peace.max":           {3, 2, 4},
		"machine.hiccup.load.max":            {30},
		"machine.hiccup.large.max":           {5},
		"handoff.bake.p99.over_before":       {-2, -2, -2},
		"calls.remote.rate":                  {110_000, 130_000, 100_000},
		"machine.hiccup.calls.max":           {7},
		"erlang.upgrade.together.pause.p50":  {900},
		"erlang.upgrade.together.client.p50": {800}, // has no row
	} {
		for _, v := range values {
			r.add(name, "x", v, 1, "things")
		}
	}

	one := func(p Peer, v float64) map[Peer]float64 {
		m := make(map[Peer]float64)
		m[p] = v

		return m
	}

	want := map[string]Goal{
		"handoff.large.wall.to_tls": {
			Runs: 3, Median: 1.2, Least: 1.1, Most: 9, AtMost: 1.5, Met: true, StallMS: 5, Peers: one(Redis, 1.7),
		},
		"handoff.peace.wall.to_redis":        {Runs: 3, Median: 1.6, Least: 1.4, Most: 1.7, AtMost: 0.8, StallMS: 3},
		"handoff.bake.p99.over_before":       {Runs: 3, Median: -2, Least: -2, Most: -2, Met: true},
		"calls.remote.rate":                  {Runs: 3, Median: 110_000, Least: 100_000, Most: 130_000, AtLeast: 120_000, StallMS: 7},
		"handoff.upgrade.together.pause.p50": {Peers: one(Erlang, 900)},
	}

	got := map[string]Goal{}

	for _, g := range r.judge() {
		if g.What == "" || g.Unit != "x" {
			t.Errorf("%+v does not say what it is", g)
		}

		name := g.Figure
		g.Figure = ""
		g.What = ""
		g.Unit = ""
		got[name] = g
	}

	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("goals (-want +got):\n%s", diff)
	}
}
