package gauge_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/gauge"
)

// Requests are scheduled evenly at the given rate, and a hanging request does not delay the others.
func TestLoad(t *testing.T) {
	t.Parallel()

	const requests = 400

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	var made, early atomic.Int64

	load := gauge.Load{PerSecond: 2000, Workers: 4, Request: func(_ int, due time.Time) {
		if time.Now().Before(due) {
			early.Add(1)
		}

		switch made.Add(1) {
		case 1:
			<-ctx.Done()
		case requests:
			cancel()
		}
	}}

	began := time.Now()
	sent, late := load.Run(ctx)
	most := uint64(time.Since(began).Seconds()*2000) + 1

	if !errors.Is(ctx.Err(), context.Canceled) {
		t.Errorf("fewer than %d requests were made while the first one hung: %v", requests, ctx.Err())
	}

	if sent < requests || sent > most || late.Count() == 0 {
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

// A countdown is a context that ends after a number of calls of Done, however long they take.
type countdown struct {
	context.Context

	cancel context.CancelFunc
	left   atomic.Int64
}

func (c *countdown) Done() <-chan struct{} {
	if c.left.Add(-1) < 0 {
		c.cancel()
	}

	return c.Context.Done()
}

func TestHiccups(t *testing.T) {
	t.Parallel()

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	limited := &countdown{Context: ctx, cancel: cancel}
	limited.left.Store(50)

	if late := gauge.Hiccups(limited); late.Count() == 0 || late.Max() <= 0 {
		t.Errorf("%d timers, late by at most %v", late.Count(), late.Max())
	}
}
