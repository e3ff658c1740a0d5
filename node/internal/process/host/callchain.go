package host

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
)

// A callScope is what the calls of a running handler or loader inherit.
type callScope struct {
	addr     segue.Address
	callers  string    // the chain of processes that wait for this handler, to detect call cycles
	deadline time.Time // zero for none
	closed   atomic.Bool
	replay   bool        // the handler runs on a copy, and must not call
	called   atomic.Bool // the handler has attempted a call on a copy
}

type scopeKey struct{}

func (h *Host) newScope(p *process, e *handoff.Effect) *callScope {
	s := &callScope{addr: p.Addr}
	if e == nil {
		return s
	}

	s.callers = e.Request.Callers
	if e.Expires != 0 {
		s.deadline = time.Now().Add(time.Duration(e.Expires - h.now()))
	}

	return s
}

func (s *callScope) context() context.Context {
	//nolint:forbidigo // no context to inherit: the caller may be on another node
	return context.WithValue(context.Background(), scopeKey{}, s)
}

func (t *Turn) scope() *callScope {
	x := t.ensureExtras()
	if x.scope == nil {
		x.scope = t.h.newScope(t.p, t.effect)
		x.scope.closed.Store(t.returned)
	}

	return x.scope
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
		x.scope.closed.Store(true)
	}
}

// Inherit returns the callers and the deadline of a call made with ctx, which are zero unless
// ctx belongs to a running handler. It refuses a call to a process that waits for that handler,
// and any call of a handler on a [Copy].
func (h *Host) Inherit(ctx context.Context, to segue.Address) (callers string, deadline time.Time, err error) {
	s, ok := ctx.Value(scopeKey{}).(*callScope)
	if h.fromReplay(s) {
		return "", time.Time{}, errReplayCall
	}

	if !ok || s.closed.Load() {
		return "", time.Time{}, nil
	}

	callers = s.callers + chainLink(s.addr)
	if next := chainLink(to); strings.Contains(callers, next) {
		path := strings.ReplaceAll(callers[1:]+next, "\n", " -> ")
		err = fmt.Errorf("%w: %s; replace one call with Turn.Send", segue.ErrCallCycle, path)
	}

	return callers, s.deadline, err
}

func chainLink(addr segue.Address) string { return "\n" + strconv.Quote(addr.String()) }

// OnCopy implements [kind.Turn].
func (t *Turn) OnCopy() bool {
	return t.extras != nil && t.extras.scope != nil && t.extras.scope.replay
}
