package paired

import (
	"cmp"
	"fmt"
	"maps"
	"math/bits"
	"slices"
	"sync"
	"time"
)

const (
	minStreak = 10               // a handler with this many runs, all failed, needs no statistical test
	minSlow   = time.Millisecond // shorter runs never count as slow
	slowShare = 0.01             // the tolerated rise in the share of slow runs
	majority  = 0.5
)

// A Comparison holds the measurements of one rollout. The zero value is empty. Only Seed and Advance
// change it; the other methods may run concurrently.
type Comparison struct {
	handlers map[string]*handler
	names    []string // sorted
	alone    bool
	// controlHung is set once a handler has begun to hang on the old release, which suggests a shared cause.
	controlHung bool
}

func (c *Comparison) include(r Reading) {
	if c.handlers == nil {
		c.handlers = map[string]*handler{}
	}

	for name := range r {
		if c.handlers[name] == nil {
			c.handlers[name] = &handler{route: IsRoute(name), moves: map[int]move{}}
		}
	}

	if len(c.names) < len(c.handlers) {
		c.names = slices.Sorted(maps.Keys(c.handlers))
	}
}

// Seed supplies earlier runs of the old release as the baseline, with which the new release is compared. A shard
// keeps its present baseline unless history has more runs for it.
func (c *Comparison) Seed(history Reading) {
	c.include(history)

	for name, r := range history {
		h := c.handlers[name]
		h.seed(r.Shards)
		h.oldFaults = h.oldFaults.plus(r.Faults.since(h.oldFaults))
	}
}

// Baseline returns a copy of the old release's runs, which can seed another comparison.
func (c *Comparison) Baseline() Reading {
	r := Reading{}
	for name, h := range c.handlers {
		r[name] = Runs{Shards: Shards(nil).Plus(h.baseline), Faults: h.oldFaults}
	}

	return r
}

// Advance adds a sample: the runs of both releases in about a second. If alone is set, the old release owns no shard.
func (c *Comparison) Advance(former, next Reading, alone bool) {
	c.include(former)
	c.include(next)
	c.alone = alone

	for name, h := range c.handlers {
		c.controlHung = c.controlHung || (former[name].Faults.Hangs > 0 && h.oldFaults.Hangs == 0)
		h.advance(former[name], next[name])
	}
}

// Totals returns the runs of all handlers, without routes, in the baseline and on the new release.
func (c *Comparison) Totals() (former, next Counts) {
	for _, h := range c.handlers {
		if !h.route {
			former, next = former.plus(h.pooled, 1), next.plus(h.total, 1)
		}
	}

	return former, next
}

// Unjudged returns the handlers and routes that have fewer than enough runs on either release. Those with the
// most runs come first.
func (c *Comparison) Unjudged(enough float64) []string {
	names := slices.DeleteFunc(slices.Clone(c.names), func(name string) bool {
		return min(c.handlers[name].pooled.Runs(), c.handlers[name].total.Runs()) >= enough
	})

	seen := func(name string) float64 { return c.handlers[name].pooled.Runs() + c.handlers[name].total.Runs() }
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(seen(b), seen(a)) })

	for i, name := range names {
		names[i] = display(name)
	}

	return names
}

// worst returns the worst finding of all handlers and routes, each with their own measures. A handler takes
// precedence, because the routes that call it share its regression.
func (c *Comparison) worst(handlers, routes []measure) (name string, worst finding) {
	name, worst = c.worstOf(false, handlers)
	if route, f := c.worstOf(true, routes); f.status > worst.status {
		return route, f
	}

	return name, worst
}

func (c *Comparison) worstOf(routes bool, measures []measure) (name string, worst finding) {
	env := surroundings{alone: c.alone, outage: sync.OnceValue(func() disturbance { return c.outage(routes) })}

	for _, n := range c.names {
		if c.handlers[n].route != routes {
			continue
		}

		if f := c.handlers[n].search(measures, env); f.outranks(&worst) {
			name, worst = n, f
		}
	}

	return name, worst
}

// outage returns the worst slowdown, and the worst large rise in failures, that any handler shows on the unmoved
// shards. These suggest a failing dependency, which other handlers may share. Routes count only if routes is
// set: they cannot excuse a handler, because the old release's routes also call the moved shards.
func (c *Comparison) outage(routes bool) (worst disturbance) {
	for _, h := range c.handlers {
		if h.control.sparse() || (h.route && !routes) {
			continue
		}

		d := h.control.disturbance()
		worst.slowdown = max(worst.slowdown, d.slowdown)

		if d.failed >= trafficDisturbance {
			worst.failed = max(worst.failed, d.failed)
		}
	}

	return worst
}

// Errors looks for a handler whose share of failed runs, or of rejected runs, has risen by more than limit. A run
// is rejected if its message is unknown or invalid, or if it returns an error that its kind declares. It also
// looks for panics and hung turns that the old release does not have.
func (c *Comparison) Errors(limit float64) (status Status, why string) {
	status, why = c.errorRates(limit)

	switch certainty, fault := c.newFault(); {
	case certainty == None:
		return status, why
	case status == Proven:
		return certainty, fault + "; " + why
	default:
		return certainty, fault
	}
}

func (c *Comparison) errorRates(limit float64) (status Status, why string) {
	former, next := c.Totals()
	why = fmt.Sprintf("%s of %.0f turns failed on the new release, %s on the old",
		percent(next.share(failed)), next.Runs(), percent(former.share(failed)))

	name, f := c.worst(riseOf(failed, limit), riseOf(failed, limit))
	if other := c.newlyFailing(limit); other != "" && f.status != Proven {
		name, f = other, finding{status: Proven, period: &c.handlers[other].whole}
	}

	if other, g := c.worst(riseOf(rejected, limit), riseOf(rejected, max(limit, rejectedRouteShare))); g.status > f.status {
		return g.status, fmt.Sprintf("%s rejected %s of %.0f calls on the new release, and %s before the move; sample error: %q",
			display(other), percent(g.next.share(rejected)), g.period.shards.Total().Runs(),
			percent(g.former.share(rejected)), c.handlers[other].rejection)
	}

	if f.status == None {
		return None, why + "; no judged rate has risen by more than " + percent(limit)
	}

	seen := f.period.shards.Total()

	return f.status, fmt.Sprintf("%s; %s failed in %.0f of %.0f runs, and in %s before the move; sample error: %q",
		why, display(name), seen.at(failed), seen.Runs(), percent(f.former.share(failed)), c.handlers[name].failure)
}

func riseOf(outcome int, limit float64) []measure {
	return []measure{{next: outcome, former: outcome, limit: limit}}
}

// newlyFailing examines all handlers that never failed on the old release. It catches those that run too rarely
// for the test of a single handler. It returns a handler whose runs all fail on the new release. Otherwise, if the
// failures of these handlers together are significant, it returns the handler with the most.
func (c *Comparison) newlyFailing(limit float64) (worst string) {
	var (
		former, next Counts
		most         float64
	)

	for _, name := range c.names {
		h := c.handlers[name]
		failures := h.total.at(failed)

		if h.oldFailed {
			continue
		}

		if failures >= minStreak && failures == h.total.Runs() {
			return name
		}

		if h.route { // its failures repeat those of the handlers that it calls
			continue
		}

		former = former.plus(h.pooled, 1)
		next = next.plus(Counts{runs: h.total.Runs(), failed: h.unexplained()}, 1)

		if failures > most {
			worst, most = name, failures
		}
	}

	if next.at(failed) < minEvents || strength(proportion{next.share(failed), next.Runs()}, proportion{0, former.Runs()}, 0, limit) < 1 {
		return ""
	}

	return worst
}

// unexplained returns how many of the handler's failures count in the joint test of newlyFailing. Without a
// baseline, all do. Otherwise the count stays below minEvents, the number from which the handler is tested alone.
func (h *handler) unexplained() float64 {
	if h.pooled.Runs() == 0 {
		return h.total.at(failed)
	}

	return min(h.total.at(failed), minEvents-1)
}

// Contention holds the run durations that CPU contention on the new nodes can explain.
type Contention struct {
	Most time.Duration // any share of the runs may take this long
	// Tail is excused for only a minority of the runs. A release that wastes CPU causes such waits itself, and
	// would otherwise excuse its own slowness.
	Tail time.Duration
}

// slowdowns returns a latency measure for each histogram edge that is at least the duration least. Each measure tolerates a
// rise of share in the fraction of slow runs.
func slowdowns(factor int, least time.Duration, share float64, cpu Contention) (measures []measure) {
	shift := edgesPerDoubling * (bits.Len(uint(factor)) - 1)

	for i := shift; i < edges; i++ {
		switch d := edge(i); {
		case d < max(least, cpu.Most):
		case d < cpu.Tail:
			measures = append(measures, measure{slower + i, slower + i - shift, share, majority})
		default:
			measures = append(measures, measure{slower + i, slower + i - shift, share, 0})
		}
	}

	return measures
}

// Latency looks for a handler with a latency percentile, up to the 99th, that has grown by more than factor. For a
// route, it looks up to the 90th. The factor must be a power of two.
func (c *Comparison) Latency(factor int, cpu Contention) (status Status, why string) {
	name, f := c.worst(slowdowns(factor, minSlow, slowShare, cpu),
		slowdowns(factor, minSlowRoute, slowRouteShare, Contention{Most: routeHops * cpu.Most, Tail: routeHops * cpu.Tail}))
	if f.status == None {
		_, next := c.Totals()

		return None, fmt.Sprintf("no judged handler or route has become over %d times slower, in %.0f turns on the new release",
			factor, next.Runs())
	}

	bound := func(index int) time.Duration { return edge(index - slower).Round(time.Microsecond) }

	return f.status, fmt.Sprintf("%s took over %s in %s of %.0f runs on the new release, and over %s in %s before the move",
		display(name), bound(f.measure.next), percent(f.next.share(f.measure.next)), f.period.shards.Total().Runs(),
		bound(f.measure.former), percent(f.former.share(f.measure.former)))
}

func percent(share float64) string { return fmt.Sprintf("%.2f%%", 100*share) }
