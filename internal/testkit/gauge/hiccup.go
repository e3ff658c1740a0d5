package gauge

import (
	"context"
	"time"

	"github.com/segue-cluster/segue/internal/base/histogram"
)

// Hiccups measures the machine's scheduling delays until ctx is done, as the lateness of a repeated 1 ms timer.
func Hiccups(ctx context.Context) histogram.Histogram {
	const every = time.Millisecond

	timer := time.NewTimer(every)
	defer timer.Stop()

	var late histogram.Histogram

	for {
		due := time.Now().Add(every)

		timer.Reset(every)

		select {
		case <-timer.C:
			late.Add(time.Since(due))
		case <-ctx.Done():
			return late
		}
	}
}

// Millis returns d in milliseconds.
func Millis(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
