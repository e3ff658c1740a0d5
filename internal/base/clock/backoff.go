package clock

import (
	"context"
	"time"
)

// Backoff yields the delays between retries. The first is Min, and each one doubles up to Max.
type Backoff struct {
	Min, Max time.Duration

	last time.Duration
}

// Next returns the next delay.
func (b *Backoff) Next() time.Duration {
	b.last = min(max(2*b.last, b.Min), b.Max)

	return b.last
}

// Wait sleeps for the next delay. It reports false if ctx ended first.
func (b *Backoff) Wait(ctx context.Context) bool { return Pause(ctx, b.Next()) }

// Last returns the most recent delay, or zero if there was none since the last reset.
func (b *Backoff) Last() time.Duration { return b.last }

// Reset makes Min the next delay.
func (b *Backoff) Reset() { b.last = 0 }
