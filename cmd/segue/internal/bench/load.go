package bench

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/base/histogram"
	"github.com/segue-cluster/segue/internal/testkit/gauge"
	"github.com/segue-cluster/segue/node"
)

// callTimeout bounds the calls of a closed loop. It is reached only when something is wrong.
const callTimeout = 30 * time.Second

// A caller writes to random processes through one node.
type caller struct {
	through   *member
	addresses []string
}

func callerOf(kind string, processes int, through *member) *caller {
	c := &caller{through: through, addresses: make([]string, processes)}
	for i := range c.addresses {
		c.addresses[i] = addressIn(kind, i)
	}

	return c
}

func (c *caller) call(ctx context.Context) error {
	_, err := node.Call[total](ctx, c.through.Node, c.addresses[rand.IntN(len(c.addresses))], add{By: 1})

	return err
}

// closed runs a closed loop for d: each caller sends its next call when the previous one returns. Every caller
// sends at least one. It returns the number of calls.
func (c *caller) closed(ctx context.Context, callers int, d time.Duration) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, d+callTimeout)
	defer cancel()

	var (
		wg    sync.WaitGroup
		calls atomic.Uint64
		errs  = make([]error, callers)
		until = time.Now().Add(d)
	)

	for w := range callers {
		wg.Go(func() {
			n := uint64(0)
			for errs[w] == nil && (n == 0 || time.Now().Before(until)) {
				errs[w] = c.call(ctx)
				n++
			}

			calls.Add(n)
		})
	}

	wg.Wait()

	return calls.Load(), errors.Join(errs...)
}

// Settings of the background client, which writes during each timed move of Segue or of a compared system.
const (
	clientRate    = 500 // writes per second
	clientWorkers = 512 // maximum number of writes in flight
	ofClient      = "writes of a client that sends 500 a second"
)

// underClient calls f while the background client runs, and returns the client's latencies. They count from the
// actual send time rather than the scheduled time. If a system blocks all workers, the time that later calls wait
// for a worker is therefore not counted against it.
func underClient(ctx context.Context, call func(worker int) error, f func() error) (all histogram.Histogram, err error) {
	times, errs := make([]histogram.Histogram, clientWorkers), make([]error, clientWorkers)
	l := gauge.Load{PerSecond: clientRate, Workers: clientWorkers, Request: func(w int, _ time.Time) {
		began := time.Now()

		if err := call(w); err != nil {
			errs[w] = err
		}

		times[w].Add(time.Since(began))
	}}

	calling, stop := context.WithCancel(ctx)
	defer stop()

	err = both(func() error {
		defer stop()

		return f()
	}, func() error {
		l.Run(calling)

		return errors.Join(errs...)
	})

	for i := range times {
		all.Merge(times[i])
	}

	return all, err
}

// wait returns after d, or with the cause of ctx.
func wait(ctx context.Context, d time.Duration) error {
	clock.Pause(ctx, d)

	return context.Cause(ctx)
}

// both runs f and g concurrently and joins their errors.
func both(f, g func() error) error {
	var (
		wg  sync.WaitGroup
		err error
	)

	wg.Go(func() { err = g() })

	other := f()

	wg.Wait()

	return errors.Join(other, err)
}
