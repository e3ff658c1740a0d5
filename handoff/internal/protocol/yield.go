package protocol

import (
	"math"
	"slices"

	"github.com/segue-cluster/segue"
)

// A yield says whether the host has handed a queued call's turn back, for lack of a processor.
type yield uint8

const (
	notYielded        yield = iota
	yieldedBackground       // no caller waited for the process
	yieldedAwaited
)

// wantNothing is the reply version that a sent message asks for. It is part of the wire format.
const wantNothing = math.MaxUint32

// awaited reports whether a caller waits for c, which is not so for a timer, an activation or a sent message.
func (c *call) awaited() bool { return len(c.waiters) > 0 && c.req.Want != wantNothing }

// Yield takes back a turn that the host has not begun, in place of [Replica.Ran]. Its call returns to the front of the
// queue until [Replica.Proceed], so the process can move or be saved meanwhile. Yield reports whether a caller waits for the
// process. If none does, the first that arrives causes another [EffectRun].
//
// A turn that did not come from the queue, such as [SaveTimer], must not yield.
func (r *Replica) Yield(addr segue.Address, turn uint64, at Moment, out *Effects) (awaited bool) {
	p := r.end(addr, turn, workTurn)
	if p == nil {
		return false
	}

	c := p.running
	p.running = nil
	p.queue = slices.Insert(p.queue, 0, c)
	awaited = slices.ContainsFunc(p.queue, (*call).awaited)

	c.yield = yieldedBackground
	if awaited {
		c.yield = yieldedAwaited
	}

	r.unlist(p, out)
	r.resume(p, at, out)

	return awaited
}

// Proceed ends the wait that [Replica.Yield] began, and starts the next turn if the process may run here.
func (r *Replica) Proceed(addr segue.Address, at Moment, out *Effects) {
	p := r.procs[addr]
	if p == nil || len(p.queue) == 0 {
		return
	}

	for _, c := range p.queue {
		c.yield = notYielded
	}

	r.start(p, at, out)
	r.collect(p)
}

// awaitsProcessor reports whether the first queued call of p has yielded and must keep waiting. A call without a
// caller does not wait, so that it is refused before it delays the next.
func (p *process) awaitsProcessor(now int64) bool {
	c := p.queue[0]
	if c.yield == notYielded || c.withdrawn() || c.late(now) {
		return false
	}

	return c.yield == yieldedAwaited || !slices.ContainsFunc(p.queue, (*call).awaited)
}
