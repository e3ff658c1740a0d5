package gate

import (
	"fmt"
	"time"
)

const (
	minThreshold = time.Millisecond // faster turns are never slow
	slowShare    = 0.01             // fraction of turns that may be slow
	// Turns are not independent: one stall delays all that are in flight. So the gate fails only if at least this
	// many windows, and more than half of the recent ones, are slow. A window is a measurement interval with at
	// least [Enough] turns.
	minSlowWindows = 5
)

func (g Gate) latency(former Turns, windows []Turns, minSlow int) (verdict Verdict, why string) {
	p99 := former.Quantile(1 - slowShare)
	threshold := max(p99*time.Duration(g.slower), minThreshold)

	var (
		all, over, slow uint64
		slowWindows     int
	)

	for _, w := range windows {
		n := slowTurns(w, threshold)
		all = all + w.Count()
		over = over + w.above(threshold)
		slow = slow + n

		if share(n, w.Count()) > slowShare {
			slowWindows++
		}
	}

	why = fmt.Sprintf("%s of %d turns on the new release took over %s (limit 1%%); old p99 is %s",
		percent(share(slow, all)), all, threshold, p99)
	if over > slow {
		why += fmt.Sprintf("; %d turns delayed by CPU contention are not counted", over-slow)
	}

	switch {
	case atLeast(slow, all) <= slowShare:
		return Pass, why
	case 2*slowWindows <= len(windows):
		return Pass, why + fmt.Sprintf("; only %d of %d intervals were slow", slowWindows, len(windows))
	case slowWindows < minSlow:
		return NoData, why + fmt.Sprintf("; slow in %d intervals, fails at %d", slowWindows, minSlow)
	}

	return Fail, why
}

// slowTurns counts the turns over the threshold that waiting for a CPU does not explain. Normally a turn counts
// only if it also took over twice the p99.9 of the CPU waits. But a release that burns CPU causes long waits
// itself, so twice the p90 is used instead if most turns are slow by that measure.
func slowTurns(w Turns, threshold time.Duration) uint64 {
	if n := w.above(max(threshold, 2*quantile(w.Waits, 0.9))); 2*n > w.Count() {
		return n
	}

	return w.above(max(threshold, 2*quantile(w.Waits, 0.999)))
}
