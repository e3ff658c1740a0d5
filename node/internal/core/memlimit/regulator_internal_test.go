//go:build scenarios

package memlimit

import (
	"slices"
	"testing"
	"time"
)

// typical returns the median of each result of [simulate] over several seeds.
func typical(t *testing.T, limited bool, loads []load) (median, longest time.Duration) {
	t.Helper()

	const seeds = 9

	var medians, longests [seeds]time.Duration
	for seed := range uint64(seeds) {
		medians[seed], longests[seed] = simulate(t, limited, seed, loads...)
	}

	slices.Sort(medians[:])
	slices.Sort(longests[:])

	return medians[seeds/2], longests[seeds/2]
}

// A handler that does not cause the queue is about as fast as without limits, and the search for the cause delays no run for long.
func TestBystandersAreNotSlowed(t *testing.T) {
	t.Parallel()

	calls, timers := Awaited, Background
	handlers := map[string][]load{
		"short waits":    {{priority: calls, rate: 300, wait: 5 * ms}},
		"waits":          {{priority: calls, rate: 200, wait: 200 * ms}},
		"long waits":     {{priority: calls, rate: 20, wait: 2 * sec}},
		"begins with it": {{priority: calls, rate: 200, wait: 200 * ms, from: 4 * sec}},
		"begins later":   {{priority: calls, rate: 100, wait: sec, from: 7 * sec}},
		"long polls":     {{priority: calls, rate: 10, wait: 10 * sec}},
		"computes a bit": {{priority: calls, rate: 20, wait: 20 * ms, compute: 15 * ms}},
		"timers":         {{priority: timers, rate: 100, wait: 100 * ms}},
		"bursts":         {{priority: calls, wave: 200, pause: 700 * ms, wait: 200 * ms}},
		"many":           slices.Repeat([]load{{priority: calls, rate: 30, wait: 50 * ms}}, 8),
	}
	causes := map[string]load{
		"nothing":     {},
		"logins":      {wave: 48, compute: 60 * ms},
		"short waves": {wave: 24, compute: 30 * ms, pause: 200 * ms},
		"a few loops": {wave: 8, compute: 4 * sec},
		"many loops":  {wave: 72, compute: 300 * ms},
		"a handler":   {priority: calls, wave: 48, compute: 60 * ms},
		"timers":      {priority: timers, wave: 48, compute: 60 * ms},
	}

	for handler, loads := range handlers {
		for name, cause := range causes {
			t.Run(handler+" beside "+name, func(t *testing.T) {
				t.Parallel()

				cause.from, cause.pause = 4*sec, max(cause.pause, 5*ms)
				all := append(slices.Clone(loads), cause)

				median, longest := typical(t, true, all)
				freeMedian, freeLongest := typical(t, false, all)

				if median > freeMedian*5/4 || longest > freeLongest+3*sec {
					t.Errorf("the median is %v and the longest %v; without limits %v and %v", median, longest, freeMedian, freeLongest)
				}
			})
		}
	}
}

// A new owner gets all loads at once, and knows none of them. If the queue is longer than the runs of its cause explain, it
// fits those of a waiting handler equally well, and both are cut.
func TestBystanderGetsFreeOfItsCause(t *testing.T) {
	t.Parallel()

	waits := load{priority: Awaited, rate: 200, wait: 200 * ms}
	computes := load{priority: Awaited, wave: 200, compute: 40 * ms, helpers: 1}
	floods := load{priority: Awaited, wave: 2000, compute: 40 * ms}

	for name, loads := range map[string][]load{
		"one bystander":    {waits, computes},
		"three bystanders": {waits, waits, waits, computes},
		"long waits":       {{priority: Awaited, rate: 50, wait: sec}, computes},
		"deep backlogs":    {waits, floods, floods, floods},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			for seed := range uint64(100) {
				if median, _ := simulate(t, true, seed, loads...); median > loads[0].wait+sec {
					t.Errorf("seed %d: the median is %v, for runs that wait %v", seed, median, loads[0].wait)
				}
			}
		})
	}
}

// However the work is spread over handlers and goroutines, no excuse lets it delay a heartbeat for long.
func TestCulpritsStayLimited(t *testing.T) {
	t.Parallel()

	calls, timers := Awaited, Background

	for name, loads := range map[string][]load{
		"one handler":       {{priority: calls, wave: 2000, compute: 20 * ms}},
		"long runs":         {{priority: calls, wave: 500, compute: 500 * ms}},
		"slight overload":   {{priority: calls, rate: 140, wait: 300 * ms, compute: 20 * ms}},
		"helper goroutines": {{priority: timers, wave: 1000, compute: 20 * ms, helpers: 3}},
		"long helpers":      {{priority: calls, wave: 500, compute: 500 * ms, helpers: 3}},
		"many helpers":      {{priority: timers, wave: 500, compute: 20 * ms, helpers: 15}},
		"many long helpers": {{priority: timers, wave: 200, compute: 300 * ms, helpers: 15}},
		"turns expensive":   {{priority: calls, rate: 400, wait: 300 * ms, compute: 20 * ms, cheap: 6 * sec}},
		"after logins":      {{wave: 100, compute: 60 * ms, until: sec}, {priority: timers, wave: 2000, compute: 50 * ms, from: 8 * sec}},
		"many handlers":     slices.Repeat([]load{{priority: calls, wave: 400, compute: 20 * ms}}, 6),
		"many timers":       slices.Repeat([]load{{priority: timers, wave: 400, wait: 10 * ms, compute: 20 * ms}}, 6),
		"both priorities":   {{priority: calls, wave: 1500, compute: 20 * ms}, {priority: timers, wave: 1500, compute: 20 * ms, from: sec}},
		"beside logins":     {{wave: 24, compute: 60 * ms}, {priority: timers, wave: 2000, compute: 20 * ms, from: 2 * sec}},
		"beside waits":      {{priority: calls, rate: 100, wait: 100 * ms}, {priority: calls, wave: 2000, compute: 20 * ms, from: 2 * sec}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			all := append([]load{{rate: 20}}, loads...) // a heartbeat passes the queue twice

			_, longest := typical(t, true, all)
			_, free := simulate(t, false, 0, all...)

			if longest > min(free/4, 3500*ms) {
				t.Errorf("a heartbeat takes up to %v, and %v without limits", longest, free)
			}
		})
	}
}
