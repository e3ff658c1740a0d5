package handoff

import (
	"time"

	"github.com/segue-cluster/segue/handoff/internal/frame"
)

const (
	maxBatch      = 64       // processes that are flipped together, and frames that are handled together
	maxBatchBytes = 64 << 10 // of frames that are handled together
	leastWindow   = 2 << 10  // bytes on their way, however long that takes
	leastRecord   = 64       // bytes that a process counts for: one that goes back to its mirror is sent without its state

	companyLasts = 200 * time.Millisecond // after the last turn of this node
	idleShare    = 2 * time.Millisecond   // the least share of the budget while the node has no calls
	farPause     = 2                      // of the shortest pause, one part in so many may be exceeded: long trips vary by more

	longRest = 4 // times the last pause
	maxRest  = 20 * time.Millisecond
)

// DefaultLatencyBudget is the default of [Config].LatencyBudget.
const DefaultLatencyBudget = 2 * time.Millisecond

// The shares of the latency budget, as divisors. A call can wait for a block to be encoded, for
// the target to convert it, which takes about twice as long, and in the queues of both nodes.
const (
	encodeShare = 4 // for encoding one block
	queueShare  = 8 // by which a pause may exceed the shortest one before the window narrows
	waitShare   = 4 // for which turns may wait for a CPU before the session rests
)

// A Rule is a pacing rule, by which a session yields to calls or stops yielding. The values
// appear in ledgers and metrics and must not change.
type Rule string

// The rules.
const (
	Throttled       Rule = "throttled"        // slept, because turns were waiting for a CPU
	BackedOff       Rule = "backed_off"       // slept, because pauses grew under load
	Narrowed        Rule = "narrowed"         // reduced the window, because pauses grew
	WritesThrottled Rule = "writes_throttled" // a large process changed faster than it was copied, so its turns wait for pieces
	WritesStopped   Rule = "writes_stopped"   // throttling was not enough, so it paused until the rest was sent
	GaveUp          Rule = "gave_up"          // half of a shard's time limit has passed, or a drain is behind schedule
)

// Load is a node's turn load.
type Load struct {
	Turns uint64        // started so far
	Wait  time.Duration // recent average wait for a CPU
}

// A pacer keeps the delay that a session adds to calls within a budget. It sizes blocks by their
// encoding time, and limits the data in flight by a congestion window: a long pause halves it and
// short ones widen it, so sessions that share a node get equal shares. If the node has calls, and
// a pause still exceeds the budget, or the wait for a CPU its share, the session rests.
type pacer struct {
	most   int // bytes that may be on their way at all
	budget time.Duration

	window int           // that may be now, 0 for a new session
	size   int           // of a record, on average
	least  time.Duration // the shortest pause so far, 0: none
	cut    time.Time     // when the window was halved: longer pauses from before say nothing new
	until  time.Time     // end of the rest
	hurry  bool          // as much as possible, without a rest

	turns uint64    // of this node
	heard time.Time // when another one had begun
	slow  bool      // turns wait for a processor

	fire func(Rule) // is told of each rule that applies; nil: nobody wants to know
}

func (p *pacer) fired(r Rule) {
	if p.fire != nil && !p.hurry {
		p.fire(r)
	}
}

// took learns from n processes of so many bytes each that have become active together.
func (p *pacer) took(pause time.Duration, bytes, n int, now time.Time) {
	bytes = max(bytes, leastRecord)

	if p.size == 0 {
		p.size = bytes
	}

	p.size += (bytes - p.size) / 8

	if p.least == 0 || pause < p.least {
		p.least = pause
	}

	allowed := max(p.share(queueShare, now), p.least/farPause)
	long := p.company(now) && pause > 2*p.least+p.budget

	if p.slow || long {
		switch {
		case now.Before(p.until): // it rests already
		case p.slow:
			p.fired(Throttled)
		default:
			p.fired(BackedOff)
		}

		p.until = now.Add(min(longRest*pause, maxRest))
	}

	switch {
	case pause <= p.least+allowed:
		p.window = min(p.width()+n*bytes/4, p.most)
	case now.Add(-pause).After(p.cut):
		p.window, p.cut = max(p.width()/2, leastWindow), now
		p.fired(Narrowed)
	}
}

// load learns how the turns of this node fare.
func (p *pacer) load(l Load, now time.Time) {
	if l.Turns != p.turns {
		p.turns, p.heard = l.Turns, now
	}

	p.slow = p.company(now) && l.Wait > p.share(waitShare, now)
}

// share returns a part of the budget. It is larger while no call would be delayed.
func (p *pacer) share(divisor time.Duration, now time.Time) time.Duration {
	if p.hurry || !p.company(now) {
		return max(p.budget/divisor, idleShare)
	}

	return p.budget / divisor
}

// company reports whether somebody calls processes of this node.
func (p *pacer) company(now time.Time) bool { return now.Sub(p.heard) < companyLasts }

func (p *pacer) width() int { return max(p.window, leastWindow) }

// rest returns how long nothing may be flipped.
func (p *pacer) rest(now time.Time) time.Duration {
	if p.hurry {
		return 0
	}

	return max(p.until.Sub(now), 0)
}

// room returns how many processes may be flipped beside those that are on their
// way, whose records have so many bytes as far as they are encoded. It waits until
// a fourth of the window is free, so that processes go together.
func (p *pacer) room(flips, bytes int, now time.Time) int {
	window, size := p.width(), max(p.size, 1)
	if p.hurry {
		window = p.most
	}

	free := (window - max(bytes, flips*size)) / size

	switch {
	case p.rest(now) > 0:
		return 0
	case flips == 0 && p.size == 0: // nobody knows yet how large they are
		return 1
	case flips == 0:
		return min(max(free, 1), maxBatch)
	case p.size == 0, free < max(window/size/4, 1):
		return 0
	}

	return min(free, maxBatch)
}

// blockRoom returns the number of processes for the next block, given the bytes in flight and
// the time that one process takes to encode. The members wait while the block is encoded, so
// that time sets its size. One block is always allowed.
func (p *pacer) blockRoom(bytes int, cost time.Duration, now time.Time) int {
	window, limit := p.width(), p.share(encodeShare, now)
	if p.hurry {
		window = p.most
	}

	size := max(p.size, 1)
	n := max(min(int(limit/max(cost, 1)), maxBlockBytes/size, frame.MaxBlockMembers-minBlock), minBlock)

	if p.rest(now) > 0 || bytes > 0 && bytes+n*size > window {
		return 0
	}

	return n
}
