package shutdown

import (
	"context"
	"time"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
)

// scheduleChecks is how often a drain compares its progress with its deadline.
const scheduleChecks = 10

// keepSchedule ends the pacing of a drain that would otherwise miss the deadline of ctx, and logs
// how far behind it is until it has caught up.
func (dr *Drainer) keepSchedule(ctx context.Context, d *handoff.Driver) {
	began := time.Now()
	budget := handlerWaitOf(ctx)
	total := processesLeft(d)

	for clock.Pause(ctx, budget/scheduleChecks) {
		left, elapsed := processesLeft(d), time.Since(began)
		total = max(total, left)

		if behind := lag(total, left, elapsed, budget); behind > 0 && !dr.Lifecycle.LastHost.Load() {
			d.Hurry()
			dr.Log.WarnContext(ctx, "drain is behind schedule; moving state without pacing",
				"behind", behind.Round(time.Millisecond), "processes", left, "of", total, "elapsed", elapsed.Round(time.Millisecond))
		}
	}
}

// lag returns how far a drain is behind a constant rate that would finish exactly within the budget.
func lag(total, left uint64, elapsed, budget time.Duration) time.Duration {
	if left == 0 {
		return 0
	}

	return elapsed - time.Duration(float64(budget)*float64(total-left)/float64(total))
}

func processesLeft(d *handoff.Driver) (n uint64) {
	for _, count := range d.Report() {
		n += count
	}

	return n
}
