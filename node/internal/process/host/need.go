package host

import (
	"fmt"

	"github.com/segue-cluster/segue/handoff"
)

// A Need says what a turn requires of the state of its process.
type Need uint8

// The needs.
const (
	NeedHandler Need = iota // a query or an activation hook uses the state
	NeedWrite               // a handler may change the state
	NeedBuiltin             // a built-in turn uses the state
	NeedCheck               // the state must be readable, but may stay packed
)

// onlyArrives reports whether a turn does no more than open and check what has arrived for p.
func (p *process) onlyArrives(e *handoff.Effect) bool {
	return e.Request.Body.Name == "" && e.Timer == arrivalTimer && p.kind != nil && p.kind.Activate == nil
}

func (p *process) need(b *builtin, e *handoff.Effect) Need {
	switch {
	case b != nil && (b.name == OutboxMessage || p.onlyArrives(e)):
		return NeedCheck
	case b == nil && numbered(e):
		return NeedWrite
	case b == nil || b.name == arrivalTimer:
		return NeedHandler
	case (b.name == SentMessage || b.name == AttemptMessage) && p.in == nil && p.ready() && !p.HasContainers():
		return NeedCheck // working off an outbox must not decode the sender, which might never be packed again
	}

	return NeedBuiltin
}

// admitTurn returns why a turn may not run now. It schedules a refused timer to fire again.
func (h *Host) admitTurn(p *process, b *builtin, e *handoff.Effect) (done func(), err error) {
	err = h.admitHeld(p, b)
	if err == nil && h.AdmitTurn != nil && p.kind != nil {
		done, err = h.AdmitTurn(Process{Entry: (*Entry)(p), Effect: e, h: h}, p.need(b, e))
	}

	if err != nil && e.Request.Body.Name == "" {
		h.schedule(p, nil, e.Timer, h.now()+int64(refusedTimerDelay))
	}

	return done, err
}

// bulkyTurn is the size of a turn's message and records from which the state may have grown by much, in bytes.
const bulkyTurn = 256 << 10

// noteGrowth has the size of a state measured before its next write, if a turn has handled much data.
func (p *process) noteGrowth(e *handoff.Effect, res *handoff.Ran) {
	if len(e.Request.Body.Bytes)+len(res.Record.Bytes)+len(res.Stored.Bytes) > bulkyTurn && numbered(e) {
		p.Unweighed = 0
	}
}

// holdReply turns the outcome of a read into a refusal if there is no memory for its reply. The host's own turns are exempt,
// and so is a delegated process, whose replies are limited by the backpressure of its session.
func (h *Host) holdReply(p *process, b *builtin, e *handoff.Effect, res *handoff.Ran) {
	if numbered(e) || e.Mode != handoff.Local || (b != nil && b.command == nil) {
		return
	}

	if err := h.pending.Hold(res.Reply.Body.Bytes); err != nil {
		*res = skip(fmt.Errorf("%s: %w", p.Addr, err))
	}
}
