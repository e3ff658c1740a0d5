package host

import (
	"errors"
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// A turn commits whole, or is undone. See docs/internals/processes.md#transactions.

// An outcome is the verdict on a turn whose handler has run.
type outcome struct {
	err      error // nil after a success
	declared bool  // err is an answer, with which the turn commits
	// A caller gets the refusal, which is not cached, or else the reply.
	refusal error
	reply   handoff.Reply
}

// refusal is the outcome of a turn whose results cannot be kept.
func (t *Turn) refusal(why string, err error) outcome {
	err = fmt.Errorf("%s: %q had no effect, because %s: %w", t.p.Addr, t.handler.Name, why, err)

	// An invariant or a conversion may wrap any error of Segue, but routers and gateways act on the code.
	code := segue.ErrInternal.Code()
	if errors.Is(err, segue.ErrTooLarge) {
		code = segue.ErrTooLarge.Code()
	}

	return outcome{err: err, refusal: segue.FromCode(code, err.Error())}
}

// background reports whether a turn has no caller to receive its error.
func background(e *handoff.Effect) bool { return e.Timer != "" || e.Request.Want == WantNothing }

// conclude commits or undoes a turn, given the results of its handler.
func (h *Host) conclude(e *handoff.Effect, ran *execution, reply any, err error) handoff.Ran {
	t, p := ran.turn, ran.turn.p
	if misuse := t.peekExtras().refused; misuse != nil && !t.panicked {
		return refuse(misuse)
	}

	o := h.judge(t, e, reply, err)
	res := handoff.Ran{Reply: o.reply}
	ran.succeeded, ran.undone = o.err == nil, !t.reads && o.err != nil && !o.declared

	switch {
	case ran.undone:
		res = h.undo(t, e, &o)
	case o.refusal != nil:
		res = refuse(o.refusal)
	default:
		h.commit(t, e)
	}

	if !res.Noop {
		h.report(t, e, &o)
	}

	res.Exists = p.Remains()

	return res
}

// judge encodes the results and the state of a turn.
func (h *Host) judge(t *Turn, e *handoff.Effect, reply any, err error) (o outcome) {
	switch {
	case t.panicked && t.reads:
		return outcome{err: err, refusal: panicError(fmt.Errorf("%s: %w", t.p.Addr, err))}
	case t.panicked:
		return outcome{err: err, refusal: panicError(err)}
	case err != nil:
		o = h.judgeError(t, e, err)
	case e.Timer == "":
		o = h.judgeReply(t, e.Request, reply)
	}

	if t.reads || t.ended || (o.err != nil && !o.declared) {
		return o
	}

	switch err := t.snapshot.Check(&t.p.Content, t.state); {
	case err == nil:
	case o.declared && t.p.State == nil && len(t.peekExtras().set) == 0 && !t.snapshot.Changed(&t.p.Content, t.state):
		t.ended = true // the handler has declined to create the process, whose initial state need not be valid
	default:
		return t.refusal("its state cannot be kept", codec.WrapLimit(err))
	}

	return o
}

func (h *Host) judgeReply(t *Turn, req *handoff.Request, reply any) outcome {
	m := t.handler
	if req.Want == WantNothing {
		return outcome{reply: handoff.Reply{Body: handoff.Body{Name: m.Name}}}
	}

	body, err := codec.EncodeReply(m.Reply, reply, &req.Body, req.Want)
	if size, most := len(body.Bytes), wire.MaxRecord; err == nil && size > most {
		err = fmt.Errorf("it has %d bytes, but the limit is %d; return less: %w", size, most, segue.ErrTooLarge)
	}

	switch {
	case err == nil:
		return outcome{reply: handoff.Reply{Body: body}}
	case t.reads:
		err = fmt.Errorf("%s, the reply of %q: %w", t.p.Addr, m.Name, err)

		return outcome{err: err, reply: handoff.Reply{Code: segue.CodeOf(err), Detail: err.Error()}}
	}

	return t.refusal("its reply cannot be sent", err)
}

func (h *Host) judgeError(t *Turn, e *handoff.Effect, err error) outcome {
	o := outcome{err: err, reply: h.errorReply(t.p, e.Request, err)}
	o.declared = o.reply.Body.Bytes != nil

	switch callee, relayed := errors.AsType[*kind.DeclaredError](err); {
	case o.declared, background(e):
	case relayed:
		o.reply.Body = handoff.Body{Name: e.Request.Body.Name, Bytes: callee.Relay()}
	case temporary(err) != "":
		o.refusal = segue.FromCode(temporary(err), o.reply.Detail)
	case e.Request.Callers != "": // the next attempt of the calling turn has the same ID, and must not get this error from the cache
		o.refusal = segue.FromCode(o.reply.Code, o.reply.Detail)
	}

	return o
}

// temporary returns the code with which to refuse a call whose handler has returned a temporary error of Segue, and otherwise "".
// It is none that a router repeats by itself, since the handler has already waited, and may have effects on other systems.
func temporary(err error) segue.Code {
	is := func(target error) bool { return errors.Is(err, target) }

	switch {
	case is(segue.ErrMailboxFull), is(segue.ErrBusy):
		return segue.ErrMailboxFull.Code()
	case slices.ContainsFunc([]error{
		segue.ErrRetry, segue.ErrOutcomeUnknown, segue.ErrNoLeader, segue.ErrNotOwner, segue.ErrStopping, segue.ErrDeadline,
		segue.ErrStorage, segue.ErrMemoryLimit, segue.ErrStartFailed, segue.ErrNotYetServed, segue.ErrKindNotServed,
	}, is):
		return segue.ErrStartFailed.Code()
	}

	return ""
}

// commit carries out what a turn has asked for.
func (h *Host) commit(t *Turn, e *handoff.Effect) {
	if t.peekExtras().evicted { // first, or an evicted member could read the events of a turn that ends the process
		t.p.mu.Lock()
		t.p.Restamp(image.Eviction)
		t.p.mu.Unlock()
	}

	h.observers.ending(t)
	h.install(t.p, t.state)
	h.applyTurn(t, e)
}

// install gives a process a state, unless it has one.
func (h *Host) install(p *process, state any) {
	if p.State == nil && h.Created != nil {
		h.Created(state)
	}

	p.Create(state)
}

// undo returns a process to its state before a turn, drops what the turn has asked for, and keeps a timer or message for its retry.
func (h *Host) undo(t *Turn, e *handoff.Effect, o *outcome) handoff.Ran {
	p, asks := t.p, t.peekExtras()

	// An unchanged state stays in place, with the resources of its activation hook.
	changed := t.panicked || t.snapshot.Changed(&p.Content, t.state)
	if changed {
		restored, err := t.snapshot.Restore(h.images, &p.Content)
		if err != nil {
			h.log.Error("failed to undo a turn; parking its process", "process", p.Addr.String(), "err", err)
			h.noteParked(p)
			h.postpone(p, e, refusedTimerDelay)

			return refuse(h.unavailable(p, err))
		}

		t.state = restored
		if p.State != nil {
			p.State = restored
		}
	}

	if (changed || t.ended || len(asks.sent)+len(asks.set) > 0) && !t.panicked && t.handler.NoteUndo() {
		t.Log().Warn("a failed turn was undone; an error that the kind declares with node.Errors would commit it",
			"message", t.handler.Name, "err", o.err)
	}

	switch {
	case background(e):
		return h.retry(t, e, o.err)
	case o.refusal != nil:
		return refuse(o.refusal)
	case t.exists:
		h.install(p, t.state)
	}

	return handoff.Ran{Reply: o.reply}
}

// report tells the observers the outcome of a handler. They get only first attempts: retries would count against a release that
// fails no more often than one that drops its failures.
func (h *Host) report(t *Turn, e *handoff.Effect, o *outcome) {
	p, m := t.p, t.handler

	if e.Timer != "" && o.err != nil && !t.panicked {
		t.Log().Warn("timer handler returned an error", "timer", e.Timer, "err", o.err)

		if h.TimerFailed != nil {
			h.TimerFailed()
		}
	}

	switch {
	case t.peekExtras().fired.note.failures > 0:
		h.Trial().noteRetry(t, e, o)
	case o.err == nil:
		h.observers.succeeded(p, m.ID)
	case t.panicked:
		h.observers.failed(p, m.ID, o.err.Error(), false)
		h.observers.panicked(m.ID, o.err)
	case !t.unserved(): // otherwise the rollout is at fault, not the handler
		text := fmt.Sprint(o.err) // fmt recovers if Error panics
		if e.Timer == "" {
			h.observers.declined(p, m, &e.Request.Body, text)
		}

		h.observers.failed(p, m.ID, text, o.declared)
	}
}

// applyTurn adds the messages and timers of a committed turn to its process, or ends that.
func (h *Host) applyTurn(t *Turn, e *handoff.Effect) {
	p, asks := t.p, t.peekExtras()
	if len(asks.sent)+len(asks.set) == 0 && asks.fired.timer == nil && !t.ended {
		return // the common case, which needs neither the lock nor the clock
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	if p.dropped {
		return
	}

	if len(asks.sent) > 0 {
		h.enqueue(p, asks.sent)
	}

	if asks.fired.timer != nil {
		h.consume(p, asks.fired)
	}

	if t.ended {
		h.clearTimers(p)
		p.End()
	} else if len(asks.set) > 0 {
		h.setRequested(t, e)
	}
}
