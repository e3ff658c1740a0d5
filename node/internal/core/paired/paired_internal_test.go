package paired

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

func TestErrorRatesHoldUnderRepeatedLooks(t *testing.T) {
	t.Parallel()

	const trials, looks, perLook, base = 1000, 200, 10, 0.3

	for limit, most := range map[float64]float64{0: errorIfEqual, 0.2: errorAtLimit} {
		r, alarms := rand.New(rand.NewPCG(1, 1)), 0.0

		for range trials {
			var a, b float64

			for n := 1.0; n <= looks*perLook; n++ {
				a += float64(int(r.Float64() + base + limit))
				b += float64(int(r.Float64() + base))

				if int(n)%perLook == 0 && strength(proportion{a / n, n}, proportion{b / n, n}, 0, limit) >= 1 {
					alarms++

					break
				}
			}
		}

		if alarms/trials > most {
			t.Errorf("a difference at the limit of %v failed in %v of %d trials", limit, alarms, trials)
		}
	}
}

func TestExactTest(t *testing.T) {
	t.Parallel()

	for _, tt := range []struct{ inA, a, inB, b, want float64 }{
		{4, 4, 0, 4, 1.0 / 70},
		{3, 4, 1, 4, 17.0 / 70},
		{1, 1, 0, 30, 1.0 / 31},
		{10, 10, 0, 40, 1.0 / 10_272_278_170},
		{5, 5, 0, 0, 1},
	} {
		got := chance(proportion{tt.inA / tt.a, tt.a}, proportion{tt.inB / max(tt.b, 1), tt.b})
		if !cmp.Equal(got, tt.want, cmpopts.EquateApprox(1e-9, 0)) {
			t.Errorf("%+v: got %v", tt, got)
		}
	}
}

func worstOf(list Findings) (status Status, why string) { return list.Worst().Status, list.Worst().Why }

// hundred returns 100 runs, of which some fail, some are rejected and the others take a time.
func hundred(failures, rejections float64, took time.Duration) Counts {
	c := extend(Counts{100, failures, rejections}, slower)
	for i := 0; edge(i) < took; i++ {
		c = append(c, 100-failures-rejections)
	}

	return c
}

func TestComparison(t *testing.T) {
	t.Parallel()

	const ms = time.Millisecond

	// A phase has the runs per sample on each of four control shards and four moved ones. Hot replaces one of the latter.
	type phase struct {
		samples            int
		control, next, hot Counts
	}

	usual := hundred(0, 0, 2*ms)
	slow := hundred(0, 0, 6*ms)
	failing := hundred(30, 0, 2*ms)

	for name, tt := range map[string]struct {
		phases []phase
		factor int
		cpu    Contention
		want   Status
	}{
		"errors within the limit":    {phases: []phase{{100, usual, hundred(1, 0, 2*ms), nil}}},
		"errors over the limit":      {phases: []phase{{10, usual, hundred(3, 0, 2*ms), nil}}, want: Proven},
		"errors on one shard":        {phases: []phase{{3, usual, usual, failing}}, want: Proven},
		"errors late in the bake":    {phases: []phase{{1000, nil, usual, nil}, {2, nil, failing, nil}}, want: Proven},
		"an outage into the bake":    {phases: []phase{{5, failing, failing, nil}, {50, nil, failing, nil}}},
		"errors after an outage":     {phases: []phase{{20, failing, failing, nil}, {5, usual, hundred(5, 0, 2*ms), nil}}, want: Proven},
		"one key begins to decline":  {phases: []phase{{30, usual, usual, hundred(0, 90, 2*ms)}}},
		"all keys begin to decline":  {phases: []phase{{3, usual, hundred(0, 10, 2*ms), nil}}, want: Proven},
		"slow while warming up":      {phases: []phase{{4, usual, slow, nil}, {20, usual, usual, nil}}, want: Suspected},
		"slow for long":              {phases: []phase{{5, usual, slow, nil}}, want: Proven},
		"slow within the limit":      {phases: []phase{{30, usual, slow, nil}}, factor: 4},
		"slow on both":               {phases: []phase{{5, slow, slow, nil}, {50, nil, slow, nil}}},
		"a burst on a slow key":      {phases: []phase{{30, usual, usual, Counts(nil).plus(usual, 1).plus(slow, 9)}}},
		"a slow tail":                {phases: []phase{{5, usual, Counts(nil).plus(usual, 19).plus(slow, 1), nil}}, want: Proven},
		"a slow tail on a busy CPU":  {phases: []phase{{30, usual, Counts(nil).plus(usual, 19).plus(slow, 1), nil}}, cpu: Contention{Tail: 16 * ms}},
		"a release that burns a CPU": {phases: []phase{{5, usual, slow, nil}}, cpu: Contention{Tail: 16 * ms}, want: Proven},
	} {
		var c Comparison

		past, worst := Counts(nil).plus(usual, 10), None
		c.Seed(Reading{"h": {Shards: Shards{past, past, past, past, past, past, past, past}}})

		for _, p := range tt.phases {
			moved := Shards{4: p.next, p.next, p.next, p.next}
			if p.hot != nil {
				moved[4] = p.hot
			}

			for range p.samples {
				c.Advance(Reading{"h": {Shards: Shards{p.control, p.control, p.control, p.control}}}, Reading{"h": {Shards: moved}}, Stage{Alone: p.control == nil})

				errs, _ := worstOf(c.Errors(0.01, nil))
				latency, _ := worstOf(c.Latency(max(tt.factor, 2), tt.cpu))
				worst = max(worst, errs, latency)
			}
		}

		if worst != tt.want {
			t.Errorf("%s: the worst status is %d, want %d", name, worst, tt.want)
		}
	}
}

func TestHandlersWithFewRuns(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct {
		handlers      int
		history, next Counts
		want          Status
	}{
		"five failures":              {1, Counts{40}, Counts{5, 5}, Proven},
		"four failures":              {1, Counts{40}, Counts{4, 4}, Doubtful},
		"four failures in eight":     {1, Counts{40}, Counts{8, 4}, Doubtful},
		"one failure in eight":       {1, Counts{40}, Counts{8, 1}, None},
		"two failures in each":       {5, Counts{40}, Counts{2, 2}, Proven},
		"it has always failed":       {1, Counts{3, 3}, Counts{500, 500}, None},
		"a new handler always fails": {1, nil, Counts{10, 10}, Proven},
		"a new handler declines":     {1, nil, Counts{10, 0, 10}, None},
	} {
		var c Comparison

		for i := range tt.handlers {
			c.Seed(Reading{fmt.Sprint(i): {Shards: Shards{tt.history}}})
			c.Advance(nil, Reading{fmt.Sprint(i): {Shards: Shards{tt.next}}}, Stage{Alone: true})
		}

		if got, why := worstOf(c.Errors(0.01, nil)); got != tt.want {
			t.Errorf("%s: status %d (%s), want %d", name, got, why, tt.want)
		}
	}
}

func TestSuspectedRejectionsDoNotHideProvenFailures(t *testing.T) {
	t.Parallel()

	var c Comparison

	past, declining := Counts{1000}, Counts{100, 0, 30}
	c.Seed(Reading{"old": {Shards: Shards{past, past, past, past, past, past, past, past}}})
	c.Advance(nil, Reading{"old": {Shards: Shards{declining, declining, declining, declining}}}, Stage{})

	if got, why := worstOf(c.Errors(0.01, nil)); got != Suspected {
		t.Fatalf("with rejections alone: status %d (%s), want %d", got, why, Suspected)
	}

	c.Advance(nil, Reading{"new": {Shards: Shards{{10, 10}}}}, Stage{})

	if got, why := worstOf(c.Errors(0.01, nil)); got != Proven {
		t.Errorf("with a new handler that always fails: status %d (%s), want %d", got, why, Proven)
	}
}

func TestCounterForgetsOnlyWhatItCanReplace(t *testing.T) {
	t.Parallel()

	c := NewCounter()
	c.Fail(MaxShards-1, new("no"))

	for generation, want := range []float64{1, 1, 0} {
		c.Age(time.Hour)
		c.Age(time.Hour)

		if got := c.Recent().Shards.Total().count(failures); got != want {
			t.Errorf("generation %d has %v failures, want %v", generation, got, want)
		}

		for range generationRuns {
			c.Succeed(0)
		}
	}
}

func TestCountsSurvivePacking(t *testing.T) {
	t.Parallel()

	c := NewCounter()
	c.Succeed(1)
	c.Took(1, 250*time.Microsecond)
	c.Reject(1, new("no"))
	packed := c.Read().Shards.Pack()

	got, err := Unpack(packed)
	if diff := cmp.Diff(Shards{nil, {runs: 2, Rejected: 1, slower: 1, slower + 1: 1}}, got, cmpopts.EquateEmpty()); err != nil || diff != "" {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}

	for _, b := range [][]byte{packed[:len(packed)-1], {1, 0x80}, {200}, make([]byte, MaxShards+1)} {
		if _, err := Unpack(b); err == nil {
			t.Errorf("%.8x was accepted", b)
		}
	}
}
