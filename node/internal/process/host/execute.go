package host

import (
	"cmp"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/text/wiretext"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// turn runs one handler and reports the outcome to the driver.
func (h *Host) turn(p *process, e *handoff.Effect, to handoff.Peer, token segue.Token) {
	b := h.builtinOf(p.kind, e)
	if b != nil && b.access == Observes {
		res := b.call(h, p, e, token)
		h.driver.Ran(p.shard, p.Addr, e.Turn, &res)

		return
	}

	told, was := false, image.Snapshot{}
	u := update{h: h, p: p, e: e, to: to}
	ran := measurement{}

	var stay *resident

	defer func() {
		if !told {
			res := h.exited(p, e, ran.fired, recover())
			h.rollBack(p, &was, e, to, &res)
			u.finish(&res)
			h.endTurn(p, stay, e, &res)
		}
	}()

	done, err := h.admitTurn(p, b, e)
	if err != nil {
		told = true
		h.endTurn(p, nil, e, new(skip(err)))

		return
	}

	if done != nil {
		done = sync.OnceFunc(done)
		defer done() // in case the turn does not complete
	}

	stay = h.enter(p)
	u.begin()
	h.snapshot(p, e, &was)
	res := h.runTurn(p, b, e, token, &ran)
	h.holdReply(p, b, e, &res)
	h.rollBack(p, &was, e, to, &res)
	u.finish(&res)
	p.noteGrowth(e, &res)

	if done != nil {
		done()
	}

	if res.Refusal != "" && b == nil && !ran.called && e.Request.Want != WantNothing {
		ran.unserved = e.Request.Body.Name
	}

	told, ran.untimed = true, ran.called && numbered(e) && h.keepsMany(p)
	h.endTurn(p, stay, e, &res)
	h.observers.ended(p, &ran, &res)
}

// endTurn reports the outcome of a turn. If that ended the process, it stays on this node until
// its deactivation hook has returned.
func (h *Host) endTurn(p *process, stay *resident, e *handoff.Effect, res *handoff.Ran) {
	if p.State == nil || h.builtinOf(p.kind, e) != nil { // only then can p have become, or ceased to be, poisoned or staged
		h.poisoned.update(p)
		h.observers.staged(p.Addr, p.Is(image.Staged))
	}

	if res.Refusal != "" && e.Request.Body.Name == "" && (e.Timer != arrivalTimer || !res.Noop) {
		h.observers.deferred(p.Addr, e.Timer, res.Refusal)
	}

	deactivated := h.leave(stay, e, res)
	res.Lingers = deactivated != nil
	h.driver.Ran(p.shard, p.Addr, e.Turn, res)

	if deactivated != nil {
		h.work.group.Go(func() { h.linger(p, deactivated) })
	}
}

// runHandler runs the handler of a request or timer.
func (h *Host) runHandler(p *process, e *handoff.Effect, token segue.Token, ran *measurement) handoff.Ran {
	body, fired := &e.Request.Body, e.Request.Body.Name == ""
	if fired {
		if res, kept := h.runKept(p, e.Timer); kept {
			return res
		}

		t, err := h.dueTimer(p, e.Timer)
		if err != nil {
			return refuse(err)
		}

		if t.retires(p.kind) {
			return h.retireTimer(p, t)
		}

		body = &t.body
	}

	m := p.kind.Handlers[body.Name]
	if m == nil && fired {
		h.log.Warn("timer deferred until a release handles its message", "process", p.Addr.String(), "timer", e.Timer, "message", body.Name)
	}

	if m == nil {
		return refuse(fmt.Errorf("kind %s has no message %q in this release: %w", p.kind.Name, body.Name, segue.ErrUnknownMessage))
	}

	if m.Internal && body.Codec == handoff.CodecJSON { // sent by a gateway whose release does not know it as internal
		return refuse(kind.RefuseInternal(p.kind.Name, m.Name))
	}

	if err := h.withheld.Why(p.kind.Name); err != nil {
		return refuse(err)
	}

	if m.Query && !p.Exists() && !numbered(e) { // creating it with the kind's loader takes a numbered turn
		return refuse(NotFound(p.Addr))
	}

	if err := h.admit(p); err != nil {
		return refuse(err)
	}

	if err := h.admitHandler(p, m, e); err != nil {
		return skip(err)
	}

	if err := p.admitRetryable(m, e.Request); err != nil {
		return skip(err)
	}

	message, err := codec.DecodeBody(m.Message, body)
	if err != nil {
		return refuse(fmt.Errorf("message %q: %w", body.Name, err))
	}

	h.observers.received(p, m, e.Timer, body, message)
	ran.handler = m
	m.NoteRun()

	return h.handle(p, m, message, e, token, ran)
}

func (t *timer) retires(k *kind.Kind) bool { return t.abandoned != nil || k.DropsTimer(t.body.Name) }

// dueTimer returns a timer that is still set and may fire.
func (h *Host) dueTimer(p *process, id string) (*timer, error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	switch t := p.timers[id]; {
	case t == nil || t.due > h.now():
		return nil, fmt.Errorf("timer %q is not set: %w", id, segue.ErrNotFound)
	case h.holds(p, t):
		return nil, fmt.Errorf("timer %q may have crashed the previous owner; retry pending: %w", id, segue.ErrRetry)
	default:
		return t, nil
	}
}

// reset recreates a process, or deletes one of a removed kind. Its timers end with its former state.
func (h *Host) reset(p *process, e *handoff.Effect) handoff.Ran {
	var (
		state any
		res   handoff.Ran
	)

	if p.kind != nil {
		state, res = h.firstState(p, e, true)
		if state == nil {
			return res
		}
	} else if !p.Remains() {
		return refuse(kind.Unknown(h.kinds, p.Addr.Kind))
	}

	h.restart(p, state)

	return handoff.Ran{}
}

// restart gives a process in any condition a new state, or none. Only its messages stay.
func (h *Host) restart(p *process, state any) {
	p.mu.Lock()
	defer p.mu.Unlock()

	h.clearTimers(p)
	h.forgetParked(p)
	p.in = nil
	p.Reset(state)
}

// admit returns an error if p does not exist and may not be created now.
func (h *Host) admit(p *process) error {
	if h.Admit != nil && !p.Exists() {
		if err := h.Admit(p.Addr.Kind); err != nil {
			return fmt.Errorf("cannot create %s: %w", p.Addr, err)
		}
	}

	return nil
}

// refusedTimerDelay is how long a timer waits after one of the [Hooks] has refused it.
const refusedTimerDelay = 5 * time.Second

// admitHandler returns an error if a handler may not run on p now. A timer stays due, and fires again.
func (h *Host) admitHandler(p *process, m *kind.Handler, e *handoff.Effect) (err error) {
	if h.AdmitWrite != nil && !m.Query {
		err = h.AdmitWrite(p.kind.Name, e.Timer != "")
	}

	if err == nil && h.AdmitHandler != nil {
		err = h.AdmitHandler(p.shard, p.Addr, m, e.Request, e.Expires)
	}

	if err != nil && e.Timer != "" {
		h.schedule(p, nil, e.Timer, h.now()+int64(refusedTimerDelay))
	}

	return err
}

func (h *Host) handle(p *process, m *kind.Handler, message any, e *handoff.Effect, token segue.Token, ran *measurement) handoff.Ran {
	t := &Turn{h: h, p: p, effect: e, token: token, state: p.State, handler: m, reads: m.Query}

	if t.state == nil || p.kind.Activate != nil {
		state, res := h.prepare(p, e, !m.Query && !m.MustExist)
		if state == nil {
			return res
		}

		t.state = state
	}

	if h.keepPanicked(p, e.Request) {
		p.Create(t.state) // only a process that exists can have timers

		return handoff.Ran{Reply: h.reply(p, m, nil, e.Request), Exists: true}
	}

	if e.Timer != "" {
		ran.fired = h.consume(p, e.Timer)
	}

	if e.Request != nil && e.Request.Trace != "" {
		t.ensureExtras().span = h.Span(e.Request.Trace, t, m.Name)
	}

	ran.called = true

	reply, err := h.call(t, m, message)
	fired := ran.fired
	ran.fired = firing{}

	if t.panicked {
		h.observers.failed(p, m.ID, err.Error(), false)
		h.observers.panicked(m.ID, err)

		return h.crashed(p, m, e, fired, err)
	}

	if err := t.peekExtras().refused; err != nil {
		return refuse(err)
	}

	h.observers.ending(p, t.ended)

	if p.State == nil && h.Created != nil {
		h.Created(t.state)
	}

	p.Create(t.state)

	res := handoff.Ran{}

	switch {
	case e.Timer != "": // a timer has no caller
	case err != nil:
		res.Reply = h.errorReply(p, e.Request, err)
	default:
		res.Reply = h.reply(p, m, reply, e.Request)
	}

	switch {
	case res.Reply.Code != "" && t.unserved(): // the rollout is at fault, not the handler
	case res.Reply.Code != "":
		h.observers.declined(p, m, &e.Request.Body, res.Reply.Detail)
		h.observers.failed(p, m.ID, res.Reply.Detail, res.Reply.Body.Bytes != nil)
	case err != nil:
		h.timerFailed(t, m, e.Timer, err)
	default:
		h.observers.succeeded(p, m.ID)
		ran.succeeded = true
	}

	if err != nil && (fired.timer != nil || e.Request.Want == WantNothing) {
		h.retryOrDrop(t, m, e, fired, err)
	}

	h.applyTurn(p, t)
	res.Exists = p.Remains()

	return res
}

// timerFailed reports the error of a timer's handler, which no reply carries.
func (h *Host) timerFailed(t *Turn, m *kind.Handler, id string, err error) {
	t.Log().Warn("timer handler returned an error", "timer", id, "err", err)

	if !t.unserved() {
		h.observers.failed(t.p, m.ID, fmt.Sprint(err), h.encodeDeclared(t.p, err, "", maxErrorBytes) != nil) // fmt recovers if Error panics
	}

	if h.TimerFailed != nil {
		h.TimerFailed()
	}
}

// exited is the outcome of a turn that did not complete. The value r is that of a panic outside
// the handler, or nil if the handler ended its goroutine, as FailNow of a test does.
func (h *Host) exited(p *process, e *handoff.Effect, fired firing, r any) handoff.Ran {
	what := cmp.Or(e.Request.Body.Name, "timer "+e.Timer)

	err := fmt.Errorf("%s called runtime.Goexit", wiretext.HandlerCrash(what))
	if r != nil {
		err = fmt.Errorf("the turn of %q panicked: %v", what, r)
	}

	h.log.Error("turn did not complete", "process", p.Addr.String(), "err", err, "stack", string(debug.Stack()))

	var m *kind.Handler
	if p.kind != nil {
		m = p.kind.Handlers[what]
	}

	if m != nil {
		h.observers.failed(p, m.ID, err.Error(), false)
		h.observers.panicked(m.ID, err)
	}

	return h.crashed(p, m, e, fired, err)
}

// crashed is the outcome of a turn whose handler did not return. It poisons an existing process.
func (h *Host) crashed(p *process, m *kind.Handler, e *handoff.Effect, fired firing, err error) handoff.Ran {
	h.timerPanicked(p, fired, err)

	if m != nil && m.Query { // a query is read-only, so the state is intact
		return handoff.Ran{Refusal: segue.ErrPoisoned.Code(), Detail: recovered(fmt.Sprintf("%s: %v", p.Addr, err))}
	}

	refusal := fmt.Errorf("%w: %w", err, segue.ErrPoisoned)

	res := panicked(e, refusal)
	res.Damaged = p.State != nil // until it is rolled back

	if m != nil && h.awaitResend(p, e.Request, err) {
		res.Refusal = segue.ErrRetry.Code()
	}

	switch {
	case p.State == nil:
	case p.kind.Snapshot && m != nil: // the pre-turn snapshot will restore it, so skip encoding the damaged state
		p.Poison(refusal.Error())
	default:
		if err := h.images.PoisonKeeping(&p.Content, err); err != nil {
			h.log.Warn("failed to encode a state after a handler panic", "process", p.Addr.String(), "err", err)
		}
	}

	return res
}

// panicked is the outcome of a turn in which code of the service panicked.
func panicked(e *handoff.Effect, err error) handoff.Ran {
	res := refuse(err)
	if e.Mode == handoff.Exec && !e.Recall { // a delegated process returns to the source, with its state before the turn
		res.Failed = res.Detail
	}

	return res
}

// create returns the first state of a process.
func (h *Host) create(p *process) (state any, err error) {
	defer func() {
		if r := recover(); r != nil {
			h.log.Error("panic in a kind's Init", "process", p.Addr.String(), "panic", fmt.Sprint(r), "stack", string(debug.Stack()))
			err = fmt.Errorf("%s: Init panicked: %v: %w", p.Addr, r, segue.ErrPoisoned)
		}
	}()

	return p.kind.Init(p.Addr.Key), nil
}

// reply encodes the result of a handler. If it cannot be sent or cached for a retry, the reply is
// an error, but the turn still counts.
func (h *Host) reply(p *process, m *kind.Handler, reply any, req *handoff.Request) handoff.Reply {
	if req.Want == WantNothing {
		return handoff.Reply{Body: handoff.Body{Name: m.Name}}
	}

	body, err := codec.EncodeReply(m.Reply, reply, &req.Body, req.Want)

	if size, most := len(body.Bytes), h.LimitsOf(p.Addr.Kind).Reply(req); err == nil && size > most {
		err = fmt.Errorf("it has %d bytes, but at most %d can be cached for retries; return less, make the message a query, or "+
			"raise the kind's limit: %w", size, most, segue.ErrTooLarge)
	}

	if err != nil {
		return handoff.Reply{Code: segue.CodeOf(err), Detail: fmt.Sprintf("%s, the reply of %q: %v", p.Addr, m.Name, err)}
	}

	return handoff.Reply{Body: body}
}

// call runs the handler and catches its panics.
func (h *Host) call(t *Turn, m *kind.Handler, message any) (reply any, err error) {
	defer func() {
		t.close()

		if r := recover(); r != nil {
			t.panicked = true
			t.Log().Error("handler panicked", "message", m.Name, "panic", fmt.Sprint(r), "stack", string(debug.Stack()))
			err = fmt.Errorf("%s panicked: %v", wiretext.HandlerCrash(m.Name), r)
		}

		t.endSpan(err)
	}()

	return m.Run(t, t.state, message)
}

// applyTurn carries out what the turn asked for.
func (h *Host) applyTurn(p *process, t *Turn) {
	asks := t.peekExtras()
	if len(asks.sent) == 0 && len(asks.set) == 0 && !t.ended {
		return // the common case, which needs neither the lock nor the clock
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	if p.dropped {
		return
	}

	if len(asks.sent) > 0 {
		p.SetOutbox(append(p.Outbox(), asks.sent...))
		h.OutboxReady(p.Addr)
	}

	if t.ended {
		h.clearTimers(p)
		p.End()

		return
	}

	if len(asks.set) == 0 {
		return // a turn that only sends does not read the clock
	}

	now := h.now()

	for id, set := range asks.set {
		if x := p.timers[id]; x != nil {
			h.settleKept(p, x)
			h.timers.disarm(x)
			delete(p.timers, id)
		}

		p.deleteTimerNotes(id) // the rollback after a panic can leave notes without their timer

		if set == nil {
			continue
		}

		p.setPeriod(id, set.period)
		p.setRetryNote(id, set.retry)

		if at := h.orphaned[p.shard].Load(); at != 0 && now-at < int64(riskyFor) && set.after < riskyWithin {
			p.SetNote(riskyTimer+id, nil)
		}

		h.putTimer(p, &timer{id: id, due: now + int64(set.after), body: set.body})
	}
}

// A measurement collects what is recorded of a turn when it has ended.
type measurement struct {
	handler           *kind.Handler // nil if none ran
	called, succeeded bool
	untimed           bool   // its duration is reported as 0; see [Host.keepsMany]
	unserved          string // the message of a call that was refused before its handler
	fired             firing // the timer whose handler is running
}
