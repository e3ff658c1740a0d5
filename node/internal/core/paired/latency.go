package paired

import (
	"fmt"
	"math/bits"
	"time"
)

const (
	minSlow   = time.Millisecond // shorter runs never count as slow
	slowShare = 0.01             // the tolerated rise in the share of slow runs

	// The duration of a request or handler includes the calls that it makes, to which a rollout or a feature adds network round trips.
	minSlowRoute   = 20 * time.Millisecond
	slowRouteShare = 0.1
	routeHops      = 4 // waits for a CPU in one request
)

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
			measures = append(measures, measure{over(i), over(i - shift), share, majority})
		default:
			measures = append(measures, measure{over(i), over(i - shift), share, 0})
		}
	}

	return measures
}

// Latency finds the handlers with a latency percentile, up to the 99th, that has grown by more than factor. For other
// entry points, it looks up to the 90th. The factor must be a power of two.
func (c *Comparison) Latency(factor int, cpu Contention) Findings {
	ofHandlers, ofCallers := slowdowns(factor, minSlow, slowShare, cpu), slowdowns(factor, minSlowRoute, slowShare, cpu)
	ofRequests := slowdowns(factor, minSlowRoute, slowRouteShare, Contention{Most: routeHops * cpu.Most, Tail: routeHops * cpu.Tail})
	bound := func(s selection) time.Duration { return edge(s.first() - slower).Round(time.Microsecond) }

	return c.findings(func(e *entry, env surroundings) Finding {
		measures := ofRequests

		switch {
		case e.calls:
			measures = ofCallers
		case e.class == Handler:
			measures = ofHandlers
		}

		t := e.search(&e.byKey, measures, env)
		if t.status == None {
			return Finding{}
		}

		why := fmt.Sprintf("%s took over %s in %s of %s on the new release, and over %s in %s on the old",
			Display(e.name), bound(t.measure.next), percent(t.next.share(t.measure.next)), e.runsOf(&t),
			bound(t.measure.former), percent(t.former.share(t.measure.former)))

		return Finding{Status: t.status, Cause: Slowness, Why: why, excess: t.excess()}
	})
}
