package preflight

import "time"

const (
	tripTolerance = 250 * time.Microsecond // tolerance above twice the shortest round trip
	maxTripDelay  = 2 * time.Millisecond   // replaces the second of those round trips over a distance
	shortRest     = 2                      // rest as a multiple of the preceding work
	longRest      = 8                      // replaces shortRest while a machine or the network is busy
	maxRest       = 500 * time.Millisecond
)

// A pace decides how long a rehearsal rests after each batch, so that calls take priority. An empty request to the
// other node precedes each batch. If that probe is slow, calls are slow too, and the rehearsal rests longer.
// Package handoff paces sessions similarly.
//
// The zero value is ready to use.
type pace struct {
	least time.Duration // the shortest round trip so far; 0 before the first
	busy  bool
}

// probed records the round-trip time of a probe.
func (p *pace) probed(trip time.Duration) {
	if p.least == 0 || trip < p.least {
		p.least = trip
	}

	p.busy = trip > p.least+min(p.least, maxTripDelay)+tripTolerance
}

// cycle returns the time from the start of a batch with this much work to the start of the next.
func (p *pace) cycle(work time.Duration) time.Duration { return work + p.rest(work) }

// rest returns how long to rest after work of the given duration.
func (p *pace) rest(took time.Duration) time.Duration {
	if p.busy {
		return min(longRest*took, maxRest)
	}

	return min(shortRest*took, maxRest)
}

// A batchCost is the time that a batch has taken.
type batchCost struct {
	here     time.Duration // on this node
	away     time.Duration // in requests to the target
	trips    int           // the number of those requests
	decoding time.Duration // the part of away that the target has reported
}

// work returns the time without the distance, given the shortest round trip to the target, or 0 for a neighbor. Jitter hides
// short work of a distant target, which is therefore taken to work at least as long as this node.
func (c batchCost) work(least time.Duration) time.Duration {
	travel := time.Duration(c.trips) * (least + least/8)

	return c.here + min(max(c.away-travel, c.here, 2*c.decoding), c.away)
}
