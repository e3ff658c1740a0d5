package gates

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/cluster/history"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
	"github.com/segue-cluster/segue/node/internal/core/paired"
)

// A rollout may be paused for days. Its HTTP checks are sent only while their results can affect it.
func TestChecksRestWithTheRollout(t *testing.T) {
	t.Parallel()

	asked := 0

	s := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { asked++ }))
	defer s.Close()

	for _, tt := range []struct {
		phase ownership.Phase
		times int
		want  gate.Verdict
	}{
		{ownership.Progressing, 1, gate.Pass},
		{ownership.Gating, 1, gate.Pass},
		{ownership.Paused, 0, gate.NoData},
		{ownership.Baking, 1, gate.Pass},
		{ownership.Finalizing, 0, gate.NoData},
	} {
		asked = 0
		ro := &ownership.Rollout{Phase: tt.phase, Gates: []string{s.URL}}

		if got := newEvaluation(ro, &prober{}).evaluate(t.Context(), ro, &gate.Observation{}, ""); got.Verdict != tt.want || asked != tt.times || got.Idle {
			t.Errorf("while the rollout is %s, the check was asked %d times, and the gates say %+v, want %s", tt.phase, asked, got, tt.want)
		}
	}
}

func TestGateFailsAfterConsecutiveFailures(t *testing.T) {
	t.Parallel()

	ro := &ownership.Rollout{Gates: []string{"errors"}}
	e := newEvaluation(ro, nil)
	e.pairing = newPairing(1, nil)
	e.pairing.seed(reading{runs: paired.Reading{"a.b": {Shards: slices.Repeat(paired.Shards{{1000}}, 8)}}})

	failing := paired.Reading{"a.b": {Shards: slices.Repeat(paired.Shards{{25, 25}}, 8)}}
	e.pairing.comparison.Advance(nil, failing, paired.Stage{Alone: true})

	o := &gate.Observation{}

	for n := 1; n <= strikes; n++ {
		want, says := gate.NoData, fmt.Sprintf("failure %d of %d", n, strikes)
		if n == strikes {
			want, says = gate.Fail, "a.b failed in 200 of 200 runs"
		}

		if got := e.evaluate(t.Context(), ro, o, ""); got.Verdict != want || !strings.Contains(got.Why, says) || got.Idle {
			t.Errorf("evaluation %d = %+v, want %s with %q", n, got, want, says)
		}
	}
}

func TestImplicitCrashesGate(t *testing.T) {
	t.Parallel()

	for _, tt := range []struct {
		gates   string
		crashes int
		silent  string
		want    gate.Verdict
		results int
		idle    bool
	}{
		{"errors", 0, "", gate.NoData, 1, true},
		{"errors", 1, "", gate.NoData, 2, true},
		{"errors", 2, "", gate.Fail, 2, false},
		{"errors", 0, "node", gate.NoData, 2, false},
		{"errors crashes=2", 2, "", gate.NoData, 2, true},
		{"crashes", 0, "", gate.Pass, 1, false},
		{"crashes future", 0, "", gate.NoData, 2, false},
	} {
		ro := &ownership.Rollout{Gates: strings.Fields(tt.gates)}

		got := newEvaluation(ro, nil).evaluate(t.Context(), ro, &gate.Observation{NewCrashes: tt.crashes}, tt.silent)
		if got.Verdict != tt.want || len(got.Each) != tt.results || got.Idle != tt.idle {
			t.Errorf("%+v: got %+v", tt, got)
		}
	}
}

func TestCrashLog(t *testing.T) {
	t.Parallel()

	for events, want := range map[string]int{
		"joined":                                  0,
		"joined left joined":                      0,
		"joined draining joined":                  0,
		"joined draining given_up":                0,
		"joined suspended back":                   0,
		"joined joined joined":                    2,
		"joined draining resumed joined":          1,
		"joined given_up forgotten joined":        1,
		"given_up joined given_up joined":         2,
		"joined given_up joined forgotten joined": 2,
	} {
		l := newCrashLog()
		for i, typ := range strings.Fields(events) {
			l.apply(&history.Event{Index: uint64(i + 1), Type: history.Type("member." + typ), Node: "svc_1.0.1@10.0.0.1:7946"})
		}

		other, _ := l.count("1.0.0", 0)
		later, _ := l.count("1.0.1", l.index)

		if got, most := l.count("1.0.1", 0); got != want || most != want || other+later != 0 {
			t.Errorf("%s: %d crashes, want %d", events, got, want)
		}
	}
}

func TestGateMessages(t *testing.T) {
	t.Parallel()

	turns := TurnsResponse{Took: []uint64{1, 2}, Failed: 1, Waits: []uint64{3}, Memory: 4}

	wiretest.Message(t, "turns", &turns)
	wiretest.Message(t, "verdict", &VerdictResponse{
		Revision: 2, Verdict: gate.Pass, Why: "why", Each: []gateResult{{"errors", gate.Pass, "why"}}, Idle: true, Declines: true,
		Totals: totals{ElapsedMS: 5, Step: "5%", Old: turns, New: turns},
	})
}

func TestSeriesIsBoundedAndComplete(t *testing.T) {
	t.Parallel()

	const seconds = 10_000

	var s series
	for i := range seconds + 1 {
		s.add(sample{at: time.Unix(int64(i), 0), totals: totals{Step: "5%", ElapsedMS: int64(i) * 1000, New: TurnsResponse{Took: []uint64{uint64(7 * i)}}}})
	}

	var (
		turns  uint64
		length time.Duration
	)

	points := s.trend(nil).Points
	for _, p := range points {
		turns, length = turns+p.New.Turns, length+p.Length
	}

	if len(points) > maxSamples || len(points) < maxSamples/2 || turns != 7*seconds || length != seconds*time.Second {
		t.Errorf("%d points cover %d turns in %s", len(points), turns, length)
	}
}

func TestOutagesInterruptARollout(t *testing.T) {
	t.Parallel()

	const since = 10

	ro := &ownership.Rollout{From: "1.0.0", To: "1.1.0", Since: since}
	members := []member{{Release: ro.From, Inc: since}, {Release: ro.From, Inc: since + 1}, {Release: ro.To, Inc: since}}

	// Each letter is the return of a node after a crash: o and p are old nodes, and a and b new ones. With an exclamation mark, a
	// further old node has kept running.
	for returns, want := range map[string]gate.Verdict{
		"ab": gate.Pass, "opab": gate.Pass, "abop": gate.Pass,
		"abab": gate.Pass, "abopab": gate.Pass, "aboab": gate.Pass, "ababo": gate.Pass, "oabpab": gate.Pass, "oababo": gate.Pass,
		"ababa": gate.Fail, "opabopabopab": gate.Fail, "oooooo": gate.Pass,
		"a!": gate.Pass, "aa!": gate.Fail, "ab!": gate.Fail, "oab!": gate.Pass, "oabab!": gate.Fail,
	} {
		l, readings := newCrashLog(), []*TurnsResponse{nil, {}, {}}

		for i, node := range returns {
			switch {
			case node == '!':
				readings[0] = &TurnsResponse{}
			case node >= 'o':
				l.crashes = append(l.crashes, crash{uint64(since + 1 + i), ro.From, string(node)})
			default:
				l.crashes = append(l.crashes, crash{uint64(since + 1 + i), ro.To, string(node)})
			}
		}

		var o gate.Observation

		l.observe(&o, ro, members, readings)

		if got, why := gate.Crashes().JudgeCrashes(&o); got != want {
			t.Errorf("%s: got %s (%s), want %s", returns, got, why, want)
		}
	}
}

func TestRestartedOldNodeDoesNotAnswerForItsFormerRun(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct {
		release string
		start   uint64
		kept    bool
	}{
		"an old node":          {"old", 7, true},
		"a restarted old node": {"old", 8, false},
		"a restarted new node": {"new", 8, true},
	} {
		readings := []*TurnsResponse{{Start: tt.start}}
		dropLaterRuns("old", []member{{Release: tt.release, Start: 7}}, readings)

		if kept := readings[0] != nil; kept != tt.kept {
			t.Errorf("the reading of %s is kept = %t, want %t", name, kept, tt.kept)
		}
	}
}
