package gauge

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/internal/base/histogram"
)

const (
	queued    = 4096                   // capacity of the queue of batches that wait for a worker
	paceMost  = 10 * time.Millisecond  // longest sleep between checks of the schedule and of ctx
	paceLeast = 100 * time.Microsecond // shortest sleep; the OS cannot deliver less
)

// A Load is an open loop: requests at a steady rate, whether or not earlier ones
// were answered.
type Load struct {
	PerSecond int
	Workers   int // maximum number of concurrent requests
	// Request sends one request that was scheduled for due. It runs on the goroutine of a worker, numbered from 0
	// to Workers-1.
	Request func(worker int, due time.Time)
}

// batch is a run of consecutive requests that one worker sends in order.
type batch struct{ first, n int64 }

// Run sends requests until ctx is done, and then waits for the outstanding ones. It returns the number of requests
// and its own delay in dispatching each batch. It falls behind only if the queue is full, and latencies measured
// from the scheduled time include that delay.
func (l Load) Run(ctx context.Context) (sent uint64, late histogram.Histogram) {
	due := make(chan batch, queued)
	start, every := time.Now(), time.Second/time.Duration(l.PerSecond)
	at := func(i int64) time.Time { return start.Add(time.Duration(i) * every) }

	var (
		wg   sync.WaitGroup
		free atomic.Int64 // idle workers minus queued batches
	)

	worker := func(w int) {
		for c := range due {
			for i := range c.n {
				l.Request(w, at(c.first+i))
			}

			free.Add(1)
		}
	}

	defer wg.Wait()
	defer close(due)

	a := newAlarm()
	defer a.close()

	workers := 0 // workers are started on demand

	for next := int64(0); ctx.Err() == nil; a.sleep(min(max(time.Until(at(next)), paceLeast), paceMost)) {
		n := int64(time.Since(start)/every) + 1 - next
		each := max(n/int64(l.Workers), 1)

		for ; n > 0; n -= each {
			c := batch{first: next, n: min(each, n)}

			if free.Load() <= 0 && workers < l.Workers {
				w := workers
				workers++

				wg.Go(func() { worker(w) })
			} else {
				free.Add(-1)
			}

			select {
			case due <- c:
			case <-ctx.Done():
				return sent, late
			}

			late.Add(time.Since(at(c.first)))

			next += c.n
			sent += uint64(c.n)
		}
	}

	return sent, late
}
