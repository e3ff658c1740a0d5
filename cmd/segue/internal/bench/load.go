package bench

import (
	"context"
	"errors"
	"fmt"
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

// A caller writes to random processes, through its nodes in rotation.
type caller struct {
	through   []*member
	addresses []string
}

func newCaller(processes int, through ...*member) *caller {
	return callerOf(kind, processes, through...)
}

func callerOf(kind string, processes int, through ...*member) *caller {
	c := &caller{through: through, addresses: make([]string, processes)}
	for i := range c.addresses {
		c.addresses[i] = addressIn(kind, i)
	}

	return c
}

// call writes to a random process. The counter turn selects the sending node, in round-robin order.
func (c *caller) call(ctx context.Context, turn int) error {
	_, err := node.Call[total](ctx, c.through[turn%len(c.through)].Node, c.addresses[rand.IntN(len(c.addresses))], add{By: 1})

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
			for turn := w; errs[w] == nil && (n == 0 || time.Now().Before(until)); turn++ {
				errs[w] = c.call(ctx, turn)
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

// openLoopResult is the result of an open loop.
type openLoopResult struct {
	times histogram.Histogram // from the moment when a call was due to its reply
	late  histogram.Histogram // delay of the load generator itself
	sent  uint64
	took  time.Duration // time until the last reply
}

// openWorkers limits the calls in flight in an open loop. It far exceeds the callers of a closed loop, so that
// slow calls do not delay others: 64 workers at 2 ms per call reach only 32,000 calls a second.
const openWorkers = 2048

// open runs an open loop: it sends calls at a fixed rate, without waiting for replies, until ctx is done. It then
// waits for the outstanding calls.
func (c *caller) open(ctx context.Context, rate int) (openLoopResult, error) {
	calling, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	var h openLoopResult

	times := make([]*histogram.Histogram, openWorkers) // nil for unused workers
	calls := context.WithoutCancel(ctx)                // calls in flight finish or reach their own deadline
	began := time.Now()

	l := gauge.Load{PerSecond: rate, Workers: openWorkers, Request: func(w int, due time.Time) {
		if err := c.call(calls, rand.Int()); err != nil {
			cancel(fmt.Errorf("a call failed: %w", err))

			return
		}

		if times[w] == nil {
			times[w] = new(histogram.Histogram)
		}

		times[w].Add(time.Since(due))
	}}

	h.sent, h.late = l.Run(calling)
	h.took = time.Since(began)

	for _, t := range times {
		if t != nil {
			h.times.Merge(*t)
		}
	}

	if ctx.Err() == nil {
		return h, context.Cause(calling)
	}

	if h.sent != h.times.Count() {
		return h, errors.Join(fmt.Errorf("%d of %d calls failed", h.sent-h.times.Count(), h.sent), context.Cause(calling))
	}

	return h, nil
}

// openFor runs [caller.open] for d.
func (c *caller) openFor(ctx context.Context, rate int, d time.Duration) (openLoopResult, error) {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()

	return c.open(ctx, rate)
}

// add adds the rates and latencies to a report.
func (h *openLoopResult) add(r *Report, name string, rate int) {
	r.add(name+".intended", perSecond, float64(rate), h.sent, "open-loop calls")
	r.add(name+".served", perSecond, float64(h.times.Count())/h.took.Seconds(), h.times.Count(), "open-loop calls")
	r.times(name+".time", microseconds, &h.times, "open-loop calls, each measured from its scheduled time")
	r.times(name+".sender_late", microseconds, &h.late, "batches of calls sent together")
}

// compare reports the throughput and p99 latency of h relative to before.
func (h *openLoopResult) compare(r *Report, name string, before *openLoopResult) {
	const of, tail = "open-loop calls during the handoff, relative to the same calls before it", 0.99

	served := func(h *openLoopResult) float64 { return float64(h.times.Count()) / h.took.Seconds() }
	now, then := h.times.Quantile(tail), before.times.Quantile(tail)

	r.add(name+".lost_rate", percent, 100*(1-served(h)/served(before)), h.sent, of)
	r.add(name+".p99.to_before", ratio, float64(now)/float64(then), h.sent, of)
	r.add(name+".p99.over_before", milliseconds, gauge.Millis(now-then), h.sent, of)
}
