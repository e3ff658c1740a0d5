package preflight

import "time"

const (
	waitShare    = 4                    // calls suffer once turns wait for a processor for over 1/waitShare of the budget
	maxTripDelay = 2 * time.Millisecond // over a distance, replaces the second round trip that a probe may take
	longRest     = 2                    // rest as a multiple of the preceding work
	maxRest      = 500 * time.Millisecond

	// A batch has up to minBatch copies of minBatchBytes, or one larger copy. Those of a kind double, up to maxBatch, while
	// their work on both nodes takes less than batchBudgets times the budget.
	minBatch, maxBatch = 16, 64
	minBatchBytes      = 16 << 10
	batchBudgets       = 4
)

// A pace sizes the batches of a rehearsal, and lets it rest while it delays calls by more than the latency budget, as package handoff
// does for sessions. It sees that delay in the time for which this node's turns wait for a processor, and in an empty request to the
// other node, which precedes each batch.
type pace struct {
	budget time.Duration

	least time.Duration // the shortest round trip so far; 0 before the first
	busy  bool
	sizes map[string]int // of the next batch, by kind
}

// probed records the round-trip time of a probe, and the recent wait of turns.
func (p *pace) probed(trip, wait time.Duration) {
	if p.least == 0 || trip < p.least {
		p.least = trip
	}

	p.busy = trip > p.least+min(p.least, maxTripDelay)+p.budget || wait > p.budget/waitShare
}

// cycle returns the time from the start of a batch with this much work to the start of the next.
func (p *pace) cycle(work time.Duration) time.Duration { return work + p.rest(work) }

// rest returns how long to rest after work of the given duration.
func (p *pace) rest(took time.Duration) time.Duration {
	if !p.busy {
		return 0
	}

	return min(longRest*took, maxRest)
}

// full reports whether a batch has no room for a process of a kind.
func (p *pace) full(kind string, processes, bytes int) bool {
	size := max(p.sizes[kind], minBatch)

	return processes >= size || bytes >= size*minBatchBytes/minBatch
}

// completed records the work of a batch that ended with a process of a kind.
func (p *pace) completed(kind string, work time.Duration) {
	if p.sizes == nil {
		p.sizes = map[string]int{}
	}

	if size := max(p.sizes[kind], minBatch); work < batchBudgets*p.budget {
		p.sizes[kind] = min(2*size, maxBatch)
	} else {
		p.sizes[kind] = size / 2
	}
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
