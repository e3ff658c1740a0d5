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

	u := update{h: h, p: p, e: e, to: to}

	var (
		ran           execution
		res           handoff.Ran
		stay          *resident
		decided, told bool
	)

	defer func() {
		if told {
			return
		}

		if err := h.exited(p, e, recover()); decided {
			u.abandon(&res, err)
		} else {
			res = h.crashed(p, e, &ran, err)
			u.finish(&res, ran.encoded())
		}

		h.endTurn(p, stay, e, &ran, &res)
	}()

	done, err := h.admitTurn(p, b, e)
	if err != nil {
		told = true

		h.endTurn(p, nil, e, &ran, new(skip(err)))

		return
	}

	if done != nil {
		done = sync.OnceFunc(done)
		defer done() // in case the turn does not complete
	}

	stay = h.enter(p)

	u.begin()

	res = h.runTurn(p, b, e, token, &ran)
	decided = true

	h.holdReply(p, b, e, &res)
	u.finish(&res, ran.encoded())
	p.noteGrowth(e, &res)

	if done != nil {
		done()
	}

	if res.Refusal != "" && b == nil && ran.turn == nil && e.Request.Want != WantNothing {
		ran.unserved = e.Request.Body.Name
	}

	told = true

	h.endTurn(p, stay, e, &ran, &res)
	h.observers.ended(p, &ran, &res)
}

// endTurn reports the outcome of a turn. If that ended the process, it stays on this node until
// its deactivation hook has returned.
func (h *Host) endTurn(p *process, stay *resident, e *handoff.Effect, ran *execution, res *handoff.Ran) {
	if ver := e.Ver; ran.turn != nil {
		if res.Refusal == "" {
			ver++
		}

		ran.turn.snapshot.Close(h.images, &p.Content, ver)
	}

	if p.State == nil || h.builtinOf(p.kind, e) != nil { // only then can p have become, or ceased to be, poisoned or staged
		h.poisoned.update(p)
		h.observers.staged(p.Addr, p.Is(image.Staged))
	}

	if res.Refusal != "" && e.Request.Body.Name == "" && (e.Timer != arrivalTimer || !res.Noop) {
		h.observers.deferred(p.Addr, e.Timer, res.Refusal)
	}

	deactivated := h.leave(stay, e, ran.undone || res.Refusal != "")
	res.Lingers = deactivated != nil
	h.driver.Ran(p.shard, p.Addr, e.Turn, res)

	if deactivated != nil {
		h.work.group.Go(func() { h.linger(p, deactivated) })
	}
}

// runHandler runs the handler of a request or timer.
func (h *Host) runHandler(p *process, e *handoff.Effect, token segue.Token, ran *execution) handoff.Ran {
	body, fired := &e.Request.Body, e.Request.Body.Name == ""
	if fired {
		t, err := h.dueTimer(p, e.Timer)
		if err != nil {
			return refuse(err)
		}

		if reason, retires := t.retires(p.kind); retires {
			return h.retireTimer(p, t, reason)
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

	message, err := codec.DecodeBody(m.Message, body)
	if err != nil {
		return refuse(fmt.Errorf("message %q: %w", body.Name, err))
	}

	h.observers.received(p, m, e.Timer, body, message)
	ran.handler = m
	m.NoteRun()

	return h.handle(p, m, message, e, token, ran)
}

// dueTimer returns a timer that is still set and may fire.
func (h *Host) dueTimer(p *process, id string) (*timer, error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	switch t := p.timers[id]; {
	case t == nil || max(t.due, t.postponed) > h.now():
		return nil, fmt.Errorf("timer %q is not set: %w", id, segue.ErrNotFound)
	case h.holds(p, t):
		return nil, fmt.Errorf("timer %q may have crashed the previous owner; retry pending: %w", id, segue.ErrRetry)
	case t.overtakes():
		h.schedule(p, nil, id, h.now()+int64(refusedTimerDelay)) // in case no further turn of t is queued

		return nil, fmt.Errorf("timer %q is not next: %w", id, segue.ErrNotFound)
	default:
		t.began = true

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

		if p.kind.State.Valid(state) != nil { // it could not be read again
			state = nil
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

// postpone lets the timer of a refused turn, if there is one, fire again after a delay.
func (h *Host) postpone(p *process, e *handoff.Effect, delay time.Duration) {
	if e.Timer == "" {
		return
	}

	due := h.now() + int64(delay)

	p.mu.Lock()
	if t := p.timers[e.Timer]; t != nil {
		t.postponed = due
	}
	p.mu.Unlock()

	h.schedule(p, nil, e.Timer, due)
}

// admitHandler returns an error if a handler may not run on p now. A timer stays due, and fires again.
func (h *Host) admitHandler(p *process, m *kind.Handler, e *handoff.Effect) (err error) {
	if h.AdmitWrite != nil && !m.Query {
		err = h.AdmitWrite(p.kind.Name, e.Timer != "")
	}

	if err == nil && h.AdmitHandler != nil {
		err = h.AdmitHandler(p.shard, p.Addr, m, e.Request, e.Expires)
	}

	if err == nil && background(e) && p.kind.RetryOf(m).Attempts == 1 { // it must not run again if its failure cannot be kept
		err = p.admitDeadLetter()
	}

	if err != nil {
		h.postpone(p, e, refusedTimerDelay)
	}

	return err
}

func (h *Host) handle(p *process, m *kind.Handler, message any, e *handoff.Effect, token segue.Token, ran *execution) handoff.Ran {
	t := &Turn{h: h, p: p, effect: e, token: token, state: p.State, handler: m, reads: m.Query, exists: p.State != nil}
	if t.state == nil || p.kind.Activate != nil {
		state, res := h.prepare(p, e, !m.Query && !m.MustExist)
		if state == nil {
			return res
		}

		t.state, t.exists = state, t.exists || res.Exists
	}

	if !m.Query {
		if err := t.snapshot.Take(h.images, &p.Content, t.state, e.Ver); err != nil {
			h.postpone(p, e, refusedTimerDelay)

			return h.failedToStart(p, e, "encode", err)
		}
	}

	if e.Timer != "" {
		t.fire(h.firing(p, e.Timer))
	}

	if e.Request != nil && e.Request.Trace != "" {
		t.ensureExtras().span = h.Span(e.Request.Trace, t, m.Name)
	}

	ran.turn = t
	reply, err := h.call(t, m, message)

	return h.conclude(e, ran, reply, err)
}

// exited logs and describes a turn that did not complete. The value r is that of a panic outside
// the handler, or nil if code of the service ended its goroutine, as FailNow of a test does.
func (h *Host) exited(p *process, e *handoff.Effect, r any) error {
	what := cmp.Or(e.Request.Body.Name, "timer "+e.Timer)

	err := fmt.Errorf("%s called runtime.Goexit", wiretext.HandlerCrash(what))
	if r != nil {
		err = fmt.Errorf("the turn of %q panicked: %v", what, r)
	}

	h.log.Error("turn did not complete", "process", p.Addr.String(), "err", err, "stack", string(debug.Stack()))

	return err
}

// crashed is the outcome of a turn that has exited before it was committed or undone.
func (h *Host) crashed(p *process, e *handoff.Effect, ran *execution, err error) handoff.Ran {
	if ran.turn != nil {
		ran.turn.panicked = true

		return h.conclude(e, ran, nil, err)
	}

	h.postpone(p, e, refusedTimerDelay)

	return refuse(panicError(err))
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

// An execution collects what is known of a turn beside its result.
type execution struct {
	handler           *kind.Handler // nil if none was due to run
	turn              *Turn         // nil if none has run
	succeeded, undone bool
	unserved          string // the message of a call that was refused before its handler
}

// encoded returns the value for [image.Envelope].State, if a handler's turn has it.
func (x *execution) encoded() []byte {
	if x.turn == nil {
		return nil
	}

	return x.turn.snapshot.Encoded()
}
