package gauge_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/cmd/segue/gauge"
)

// Requests are scheduled evenly at the given rate, and a hanging request does not delay the others.
func TestLoad(t *testing.T) {
	t.Parallel()

	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()

	var made, early atomic.Int64

	load := gauge.Load{PerSecond: 2000, Workers: 4, Request: func(_ int, due time.Time) {
		if time.Now().Before(due) {
			early.Add(1)
		}

		if made.Add(1) == 1 {
			<-ctx.Done()
		}
	}}

	began := time.Now()
	sent, late := load.Run(ctx)
	most := uint64(time.Since(began).Seconds()*2000) + 1

	if sent < 20 || sent > most || late.Count() == 0 {
		t.Errorf("%d requests of at most %d were sent, %d of them measured", sent, most, late.Count())
	}

	if made.Load() != int64(sent) || early.Load() > 0 {
		t.Errorf("%d of %d requests were made, %d before they were due", made.Load(), sent, early.Load())
	}
}

// Requests do not queue while more workers can start. Here every request blocks until the last has been sent.
func TestLoadIsOpen(t *testing.T) {
	t.Parallel()

	const workers = 100

	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()

	var (
		waiting atomic.Int64
		all     = make(chan struct{})
	)

	load := gauge.Load{PerSecond: 5000, Workers: workers, Request: func(int, time.Time) {
		if waiting.Add(1) == workers {
			close(all)
			cancel()
		}

		<-all
	}}

	go func() {
		<-ctx.Done()

		if waiting.Load() < workers {
			close(all)
		}
	}()

	load.Run(ctx)

	if n := waiting.Load(); n < workers {
		t.Errorf("%d requests were made at once, want %d", n, workers)
	}
}

func TestHiccups(t *testing.T) {
	t.Parallel()

	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()

	if late := gauge.Hiccups(ctx); late.Count() == 0 || late.Max() <= 0 {
		t.Errorf("%d timers, late by at most %v", late.Count(), late.Max())
	}
}
