package bulk

import "time"

const (
	// The first limit of a flow, and its greatest for each whole millisecond of the round trip: about 1 Gbit/s.
	flowStep = 128 << 10
	// A limit doubles in the time that an operation takes.
	// For this many pings after a delayed one, the limit is near the capacity of the link, and grows by a quarter instead.
	cautiousPings = 8
	// An operation that takes this many round trips waits for work at the other node, not for the distance.
	slowTrips = 16
)

// A flow decides how many bytes a [Window] may have in flight. Like delay-based congestion control, it raises its limit
// as operations complete, and lowers it when pings, and therefore calls, take a quarter longer than on an idle link.
type flow struct {
	least, latest time.Duration // round trips; 0 before the first ping
	limit         int
	cautious      int // the pings for which the limit grows only slowly
}

func (f *flow) most() int     { return int(min(f.least.Milliseconds()*flowStep, MaxInFlight)) }
func (f *flow) distant() bool { return f.most() > 0 }

func (f *flow) delayed(trip time.Duration) bool { return trip > f.least+f.least/4 }

// probed records the round trip of a ping.
func (f *flow) probed(trip time.Duration) {
	if f.least == 0 {
		f.least, f.limit = trip, flowStep
	}

	f.least, f.latest = min(f.least, trip), trip
	f.limit, f.cautious = min(f.limit, f.most()), max(f.cautious-1, 0)

	if f.delayed(trip) {
		f.cautious = cautiousPings
		f.limit = int(float64(f.limit) * float64(f.least) / float64(trip))
	}
}

// completed records the end of an operation, given the bytes that were in flight once it had started.
func (f *flow) completed(cost, inFlight int, took time.Duration) {
	switch {
	case took > slowTrips*f.least:
		f.limit = max(f.limit-cost, 0)
	case !f.delayed(f.latest) && f.limit < 2*inFlight:
		step := cost
		if f.cautious > 0 {
			step = cost / 4
		}

		f.limit = min(max(f.limit, cost)+step, f.most())
	}
}

// gap returns the pause after the start of an operation that spreads the limit over a round trip.
func (f *flow) gap(cost int) time.Duration {
	return f.least * time.Duration(cost) / time.Duration(max(f.limit, cost))
}
