package host

import (
	"context"
	"errors"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire"
)

// runLoader creates a process with its kind's Load function. An error that the kind has declared is returned as
// JSON in a refusal, because a reply would count as a change, and watchers would repeat their query and the load.
func (h *Host) runLoader(p *process, e *handoff.Effect) handoff.Ran {
	if err := h.admit(p); err != nil {
		return refuse(err)
	}

	state, res := h.prepare(p, e, false)
	if state == nil {
		return res
	}

	p.Create(state)

	return handoff.Ran{}
}

// firstState returns the state of a new process, from its loader or else from Init. If it
// returns nil, res is the outcome of the turn. Otherwise res.Exists says that the loader has found it.
func (h *Host) firstState(p *process, e *handoff.Effect, mayInit bool) (state any, res handoff.Ran) {
	state, err := h.callLoader(p, e)

	switch {
	case err == nil:
		return state, handoff.Ran{Exists: true}
	case !errors.Is(err, segue.ErrNotFound):
		return nil, h.loadFailed(p, e, err)
	case !mayInit:
		return nil, refuse(NotFound(p.Addr))
	}

	state, err = h.create(p)
	if err == nil {
		return state, res
	}

	if m := p.kind.Handlers[e.Request.Body.Name]; m != nil {
		h.observers.panicked(m.ID, err)
	}

	return nil, refuse(err)
}

func (h *Host) callLoader(p *process, e *handoff.Effect) (state any, err error) {
	if p.kind.Load == nil {
		return nil, segue.ErrNotFound
	}

	// Requests that began before a lookup share its error. A later request may follow a change of the source.
	if v := p.absent(); v.err != nil && v.ver == e.Ver && e.Issued < v.began {
		return nil, v.err
	}

	began, scope := h.now(), h.newScope(p, e)
	defer scope.close()

	ctx, cancel := context.WithDeadline(scope.context(), scope.deadline)
	defer cancel()
	defer func() {
		if err != nil && ctx.Err() == nil && !errors.Is(err, segue.ErrCallCycle) { // those two concern only this request
			p.void.Store(&void{err: err, began: began, ver: e.Ver})
		}

		if err == nil || errors.Is(err, segue.ErrNotFound) {
			h.observers.succeeded(p, p.kind.LoadID)
		} else {
			h.observers.failed(p, p.kind.LoadID, fmt.Sprint(err), h.encodeDeclared(p, err, "", maxErrorBytes) != nil)
		}

		if errors.Is(err, errPanicked) {
			h.observers.panicked(p.kind.LoadID, err)
		}
	}()
	defer h.recoverPanic(p, "the loader", &err)

	state, err = p.kind.Load(ctx, p.Addr.Key)
	if err == nil {
		err = p.kind.State.Valid(state) // otherwise the process could not be read again
	}

	return state, err
}

// loadFailed treats a declared error as the answer to a call, and any other as temporary.
func (h *Host) loadFailed(p *process, e *handoff.Effect, err error) handoff.Ran {
	const maxMessage = 256 // fits a refusal even if every byte is escaped

	switch declared := h.encodeDeclared(p, err, wire.Clip(fmt.Sprint(err), maxMessage), maxCauseBytes); {
	case declared == nil, e.Request.Body.Resets():
		return h.failedToStart(p, e, "load", err)
	case e.Request.Body.Name == LoadMessage:
		return handoff.Ran{Refusal: segue.ErrHandler.Code(), Detail: string(declared)}
	}

	return handoff.Ran{Reply: h.errorReply(p, e.Request, err), Exists: p.Remains()}
}
