package fitness

import (
	"time"

	"github.com/segue-cluster/segue"
)

// A Spread holds the lower and upper quartile of recent samples. A suspect's Low is compared with the High of the others.
// That ignores spikes, and singles out no node for being the first to notice a common cause or the last to see it end.
type Spread struct {
	Low  time.Duration `msgpack:"l"`
	High time.Duration `msgpack:"h"`
}

// A Reading holds the measurements of one node. Anything with too few samples is absent. It is part of the wire format.
type Reading struct {
	Zone       string  `msgpack:"z"`
	Delay      *Spread `msgpack:"d"` // of the scheduler
	Backlogged bool    `msgpack:"b"` // turns usually wait for admission
	Sync       *Spread `msgpack:"s"`
	Trips      []Trip  `msgpack:"t"`
}

// A Trip describes the round trips to one peer.
type Trip struct {
	To   segue.NodeID  `msgpack:"n"`
	Time Spread        `msgpack:"t"`
	Best time.Duration `msgpack:"b"` // the shortest since this node started
}

// waitsPerSample is how often a sync, or one end of a round trip, may wait for a processor.
const waitsPerSample = 4

// queueing returns how much of a sample the node's scheduler can explain.
func (r Reading) queueing() time.Duration {
	if r.Delay == nil {
		return 0
	}

	return waitsPerSample * r.Delay.High
}
