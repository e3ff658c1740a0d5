package preflight

import "time"

const (
	tripTolerance = 250 * time.Microsecond // tolerance above twice the shortest round trip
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

	p.busy = trip > 2*p.least+tripTolerance
}

// rest returns how long to rest after work of the given duration.
func (p *pace) rest(took time.Duration) time.Duration {
	if p.busy {
		return min(longRest*took, maxRest)
	}

	return min(shortRest*took, maxRest)
}
