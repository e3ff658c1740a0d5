package paired

import (
	"strings"
	"time"
)

// An HTTP route is compared like a handler, with groups of paths in place of shards. It has wider limits, because
// more than its own code decides its outcome.
const (
	routePrefix = "/" // no kind's name begins with it; part of the wire format

	// A route's duration includes the calls that it makes, to which a rollout adds network round trips.
	minSlowRoute   = 20 * time.Millisecond
	slowRouteShare = 0.1
	routeHops      = 4 // waits for a CPU in one request

	rejectedRouteShare = 0.5 // any client can cause a 4xx status
)

// RouteName returns the name of an HTTP route in a [Reading].
func RouteName(pattern string) string { return routePrefix + pattern }

// IsRoute reports whether a name is a result of [RouteName].
func IsRoute(name string) bool { return strings.HasPrefix(name, routePrefix) }

func display(name string) string {
	if pattern, ok := strings.CutPrefix(name, routePrefix); ok {
		return "route " + pattern
	}

	return name
}

// redistributed reports whether a route may look worse only because its failing or slow clients were passed to
// the new release. Both releases together are then no worse than the baseline.
func (h *handler) redistributed(p *period, m measure) bool {
	if !h.route || h.pooled.at(m.former) == 0 {
		return false
	}

	both := proportion{p.both.actual.share(m.next), p.both.actual.Runs()}
	before := proportion{p.both.expected.share(m.next), h.pooled.Runs()}

	return strength(both, before, 0, m.limit) < 1
}

// A Route summarizes the requests to one pattern. It is part of the wire format.
type Route struct {
	Pattern string   `msgpack:"p"`
	Old     Requests `msgpack:"o"` // the baseline
	New     Requests `msgpack:"n"`
}

// Requests summarizes a route on one release. It is part of the wire format.
type Requests struct {
	Count    uint64        `msgpack:"c"`
	Failed   uint64        `msgpack:"f"`
	Rejected uint64        `msgpack:"r"`
	P90      time.Duration `msgpack:"p"` // an upper bound, for the successful requests; 0 without any
}

// Routes returns all routes, sorted by pattern.
func (c *Comparison) Routes() (list []Route) {
	for _, name := range c.names {
		if h := c.handlers[name]; h.route {
			list = append(list, Route{Pattern: name[len(routePrefix):], Old: summarize(h.pooled), New: summarize(h.total)})
		}
	}

	return list
}

func summarize(c Counts) Requests {
	r := Requests{Count: uint64(c.Runs()), Failed: uint64(c.at(failed)), Rejected: uint64(c.at(rejected))}

	if succeeded := c.Runs() - c.at(failed) - c.at(rejected); succeeded > 0 {
		i := 0
		for c.at(slower+i) > slowRouteShare*succeeded {
			i++
		}

		r.P90 = edge(i)
	}

	return r
}
