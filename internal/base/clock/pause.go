package clock

import (
	"context"
	"time"
)

// Pause waits for d, by the timers of package time. It reports false if ctx
// ended first.
func Pause(ctx context.Context, d time.Duration) bool {
	if d <= 0 { // in simulated time, concurrent waits for expired timers can crash the race detector
		return ctx.Err() == nil
	}

	t := time.NewTimer(d)
	defer t.Stop()

	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}
