package clock

import (
	"context"
	"time"
)

// Pause waits for d, by the timers of package time. It reports false if ctx
// ended first.
func Pause(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()

	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}
