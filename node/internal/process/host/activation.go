package host

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

const (
	minActivationBackoff = 100 * time.Millisecond
	maxActivationBackoff = 30 * time.Second
	// How long a turn waits for the previous deactivation of its process.
	deactivationWait = time.Second
)

// arrive runs the activation hook of a process that has come to this node.
func (h *Host) arrive(p *process, e *handoff.Effect) handoff.Ran {
	if p.State != nil {
		if state, res := h.prepare(p, e, false); state == nil {
			return res
		}
	}

	return noop()
}

// prepare returns the activated state for a turn, which is new if p has none. If it returns
// nil, res is the outcome of the turn.
func (h *Host) prepare(p *process, e *handoff.Effect, mayInit bool) (state any, res handoff.Ran) {
	r, err := h.awaitDeactivation(p) // first: the kind's loader may read what the deactivation hook saves
	if err != nil {
		return nil, refuse(err)
	}

	state = p.State
	if state == nil {
		state, res = h.firstState(p, e, mayInit)
	}

	if state == nil || r == nil {
		return state, res
	}

	if err := h.takeSlot(r, e); err != nil {
		return nil, skip(err)
	}

	if res, ok := h.mayActivate(r, e); !ok {
		if !res.Noop { // a hook that is disabled frees its slot; one that awaits a retry after a crash keeps it
			h.releaseSlot(r)
		}

		return nil, res
	}

	defer h.releaseSlot(r)

	switch err := h.runActivation(r, state); {
	case errors.Is(err, errRetired):
		return nil, refuse(err)
	case err != nil:
		h.observers.failed(p, p.kind.ActivateID, fmt.Sprint(err), false)

		if errors.Is(err, errPanicked) {
			h.observers.panicked(p.kind.ActivateID, err)
		}

		return nil, h.failedToStart(p, e, "activate", err)
	}

	h.observers.succeeded(p, p.kind.ActivateID)

	return state, res
}

var errRetired = fmt.Errorf("the process no longer runs on this node: %w", segue.ErrRetry)

// awaitDeactivation returns the [resident] that tracks p's stay on this node, if p needs activation. In that case
// it waits for the deactivation hook of p's previous stay to return.
func (h *Host) awaitDeactivation(p *process) (inactive *resident, err error) {
	if p.kind.Activate == nil {
		return inactive, err
	}

	s := &h.residents[p.shard]
	s.mu.Lock()
	closing := s.closing[p.Addr]

	if r := s.of(p); r == nil {
		err = errRetired
	} else if r.state == nil {
		inactive = r
	}

	s.mu.Unlock()

	if inactive != nil && closing != nil {
		select {
		case <-closing:
		case <-time.After(deactivationWait):
			err = fmt.Errorf("%s: its deactivation hook has not returned: %w", p.Addr, segue.ErrRetry)
		}
	}

	return inactive, err
}

// runActivation calls the activation hook within the current turn.
func (h *Host) runActivation(r *resident, state any) error {
	p, s := r.p, &h.residents[r.p.shard]

	ctx, err := s.newContext(r)
	if err != nil {
		return err
	}

	var deactivate func(kind.Reason)

	err = h.protect(p, "the activation hook", func() (err error) {
		deactivate, err = p.kind.Activate(ctx, p.Addr.Key, state)

		return err
	})

	s.mu.Lock()
	defer s.mu.Unlock()

	if err != nil {
		r.cancel()
		r.backoff.Next()
	} else {
		r.state, r.deactivate = state, deactivate
	}

	if r.reason != "" {
		return errRetired
	}

	if err == nil && (r.retry != nil || r.waited) { // rearm the timers that were refused while p was inactive
		h.armAll(p)
	}

	return err
}

// newContext returns the context of an activation, which ends when the process stops running on this node.
func (s *residentSet) newContext(r *resident) (ctx context.Context, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if r.reason != "" {
		return nil, errRetired
	}

	//nolint:forbidigo // the context must outlive the request that activates the process
	ctx, r.cancel = context.WithCancel(context.Background())

	return ctx, nil
}

// failedToStart is the outcome of a turn whose loader or activation hook failed. It is a
// refusal, so a retry with the same request ID runs again.
func (h *Host) failedToStart(p *process, e *handoff.Effect, verb string, err error) handoff.Ran {
	h.log.Warn("failed to start a process", "process", p.Addr.String(), "step", verb, "err", err)

	code := segue.ErrStartFailed.Code()
	if e.Request.Want == WantNothing {
		code = segue.ErrRetry.Code() // a message from a process: on this code, every Segue version resends it
	}

	return handoff.Ran{Refusal: code, Detail: fmt.Sprintf("cannot %s %s: %v", verb, p.Addr, err)}
}
