package protocol

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
)

// Withdraw records that a caller of a queued request has left. A request without any caller keeps its place, in case
// a retry joins it, and is otherwise refused when its turn comes. That refusal is retryable, so a wrong match costs
// only time. Withdraw does nothing unless exactly one request matches.
func (r *Replica) Withdraw(addr segue.Address, matches func(Ticket, *record.Request) bool) {
	queue := r.unannounced
	if p := r.procs[addr]; p != nil && len(p.queue) > 0 {
		queue = p.queue
	}

	var found []*waiter

	for _, c := range queue {
		for i := range c.waiters {
			if w := &c.waiters[i]; c.addr == addr && w.ticket != 0 && !w.left && c.ofService() && matches(w.ticket, &c.req) {
				found = append(found, w)

				break
			}
		}
	}

	if len(found) == 1 {
		found[0].left = true
	}
}

// withdrawn reports whether all callers of a request have left.
func (c *call) withdrawn() bool {
	for i := range c.waiters {
		if !c.waiters[i].left {
			return false
		}
	}

	return len(c.waiters) > 0
}

// overloadSkips is the number of consecutive requests without a caller that shows that a process is overloaded.
const overloadSkips = 2

// preferNewest moves the newest request to the front of an overloaded process's queue. In order of arrival, every turn
// would serve a caller that is about to leave. The displaced request runs next unless its caller leaves too, so none
// starves. Timers and built-in requests are never overtaken.
func (p *process) preferNewest(skipped int, at Moment) {
	waits := func(c *call) bool { return !c.withdrawn() && !c.expired(at.Now) }
	if skipped < overloadSkips || len(p.queue) == 0 || !waits(p.queue[0]) {
		return
	}

	newest := 0

	for i, c := range p.queue {
		if c.timer != "" || c.req.N != c.req.Base || !c.ofService() {
			break
		}

		if waits(c) {
			newest = i
		}
	}

	c := p.queue[newest]
	copy(p.queue[1:], p.queue[:newest])
	p.queue[0] = c
}

// late reports whether the deadline of a request has passed. A forwarded request is never late.
func (c *call) late(now int64) bool { return c.expires != 0 && now > c.expires }

// refuseLate refuses the queued requests that have no caller any more. It precedes a cutover: a forwarded request
// carries only its original timeout, so the target would run them.
func (p *process) refuseLate(at Moment, out *Effects) {
	p.queue = slices.DeleteFunc(p.queue, func(c *call) bool { return c.refuseIfLate(at, out) })
}

// FlipAt is [Replica.Flip] for a process whose requests may have expired while they waited for a processor.
func (r *Replica) FlipAt(addr segue.Address, at Moment, out *Effects) {
	if p := r.procs[addr]; p != nil && p.turn == 0 {
		p.refuseLate(at, out)
	}

	r.Flip(addr, out)
}
