package host

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/throttle"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// A callScope is what the calls of a running handler or loader inherit.
type callScope struct {
	addr     segue.Address
	callers  string    // the chain of processes that wait for this handler, to detect call cycles
	deadline time.Time // zero for none
	slot     throttle.Loan
	handler  *kind.Handler // nil for a loader
	unserved atomic.Bool   // a call has failed because its owner is on another release
	closed   atomic.Bool
	replay   bool        // the handler runs on a copy, and must not call
	called   atomic.Bool // the handler has attempted a call on a copy
	cause    cause

	mu      sync.Mutex // guards the fields below
	calls   map[callee]int
	subject string
}

type scopeKey struct{}

func (h *Host) newScope(p *process, e *handoff.Effect) *callScope {
	s := &callScope{addr: p.Addr}
	if e == nil {
		return s
	}

	s.callers, s.slot.Slots = e.Request.Callers, p.slot
	if e.Expires != 0 {
		s.deadline = time.Now().Add(time.Duration(e.Expires - h.now()))
	}

	return s
}

func (s *callScope) close() {
	s.closed.Store(true)
	s.slot.End()
}

func (s *callScope) context() context.Context {
	//nolint:forbidigo // no context to inherit: the caller may be on another node
	return context.WithValue(context.Background(), scopeKey{}, s)
}

func (t *Turn) scope() *callScope {
	x := t.ensureExtras()
	if x.scope == nil {
		x.scope = t.h.newScope(t.p, t.effect)
		x.scope.handler = t.handler
		x.scope.closed.Store(t.returned)

		if t.effect != nil && !t.reads && numbered(t.effect) {
			x.scope.cause = causeOf(t.effect, x.fired)
		}
	}

	return x.scope
}

// unserved reports whether a call of the handler has failed because its owner is on another release.
func (t *Turn) unserved() bool {
	s := t.peekExtras().scope

	return s != nil && s.unserved.Load()
}

// Deadline returns when the caller stops waiting.
func (t *Turn) Deadline() (time.Time, bool) {
	deadline := t.scope().deadline

	return deadline, !deadline.IsZero()
}

// close marks the return of the handler. Goroutines that keep its context inherit nothing further.
func (t *Turn) close() {
	t.returned, t.effect = true, nil

	if x := t.extras; x != nil && x.scope != nil {
		x.scope.close()
	}
}

// A Parent describes the handler or loader that makes a call. It is zero for any other caller.
type Parent struct {
	Callers  string
	Deadline time.Time
	Slot     *throttle.Loan // to be lent for the duration of the call
	Handler  *kind.Handler
	Unserved *atomic.Bool // to be set if the call fails because its owner is on another release
	scope    *callScope
}

// Inherit returns the parent of a call made with ctx. It refuses a call to a process that waits for that parent,
// and any call of a handler on a [Copy].
func (h *Host) Inherit(ctx context.Context, to segue.Address) (Parent, error) {
	s, ok := ctx.Value(scopeKey{}).(*callScope)
	if h.fromReplay(s) {
		return Parent{}, errReplayCall
	}

	if !ok || s.closed.Load() {
		return Parent{}, nil
	}

	callers := s.callers + chainLink(s.addr)
	if next := chainLink(to); strings.Contains(callers, next) {
		path := strings.ReplaceAll(callers[1:]+next, "\n", " -> ")

		return Parent{}, fmt.Errorf("%w: %s; replace one call with Turn.Send", segue.ErrCallCycle, path)
	}

	return Parent{Callers: callers, Deadline: s.deadline, Slot: &s.slot, Handler: s.handler, Unserved: &s.unserved, scope: s}, nil
}

func chainLink(addr segue.Address) string { return "\n" + strconv.Quote(addr.String()) }

// OnCopy implements [kind.Turn].
func (t *Turn) OnCopy() bool {
	return t.extras != nil && t.extras.scope != nil && t.extras.scope.replay
}
