package host

import (
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/internal/wire/statejson"
	"github.com/segue-cluster/segue/node/internal/image"
)

// A Repair is the body of a [handoff.MessageRepair]. It replaces the state of a process, or
// creates or deletes one. It is wire.
type Repair struct {
	Delete bool    `msgpack:"d"` // unconditional; the other fields are unused
	State  Payload `msgpack:"j"`
	Schema uint32  `msgpack:"s"` // of State; 0 for that of the owner
	Tag    string  `msgpack:"e"` // of the [Description] that was edited; empty if there must be no state
	Force  bool    `msgpack:"f"` // ignore Tag
	DryRun bool    `msgpack:"n"` // if it would succeed, refuse with [segue.ErrNotFound]
}

// repair runs the turn of a [handoff.MessageRepair]. It changes nothing if it fails.
func (h *Host) repair(p *process, e *handoff.Effect, r *Repair) handoff.Ran {
	if r.Delete {
		return h.remove(p)
	}

	var state any

	err := p.isolate(func() (err error) {
		s := h.see(p)
		state, _, _, err = h.checkRepair(p, &s, r)

		return err
	})

	switch {
	case err != nil:
		return skip(err)
	case r.DryRun:
		return noop()
	}

	h.replace(p, state)

	return answer(e, true)
}

// replace gives a process another state. Its timers and messages stay, and its activation hook
// runs again.
func (h *Host) replace(p *process, state any) {
	p.mu.Lock()
	h.forgetParked(p)
	p.in = nil
	p.Replace(state)
	p.DeleteNote(riskyActivation)
	p.mu.Unlock()

	h.armAll(p) // those that were refused for want of a state
}

// remove ends a process in any condition. Messages that it has sent are still delivered.
func (h *Host) remove(p *process) handoff.Ran {
	if p.in == nil && p.Is(image.Ended|image.Lost) {
		return skip(notFound(p.Addr))
	}

	h.restart(p, nil)

	return handoff.Ran{}
}

// checkRepair returns the state that a repair would give to a process, and how it differs.
func (h *Host) checkRepair(p *process, s *sight, r *Repair) (state any, changes []statejson.Change, total int, err error) {
	if err := h.mayRepair(p, s, r); err != nil {
		return nil, nil, 0, err
	}

	edit := statejson.Edit{JSON: r.State.Inline, Exact: r.Tag == s.tag}
	if r.State.Offer != nil {
		edit.JSON, err = h.Fetch(r.State.Offer)
		if err != nil { // the router must not retry with this offer
			return nil, nil, 0, segue.FromCode(segue.ErrDeadline.Code(), fmt.Sprintf("fetch the new state of %s: %v", p.Addr, err))
		}
	}

	draft := p.kind.State.New()

	if changes, total, err = s.view.Apply(edit, draft); err == nil {
		state, err = p.validate(s.view, edit, draft)
	}

	if err != nil { // without its own code: text of the service must not cause a retry
		return nil, nil, 0, fmt.Errorf("invalid state for %s: %s: %w", p.Addr, wire.Clip(err.Error(), MaxDeadReason), segue.ErrBadRequest)
	}

	return state, changes, total, nil
}

// mayRepair checks the preconditions of a repair.
func (h *Host) mayRepair(p *process, s *sight, r *Repair) error {
	absent := s.condition&(image.Ended|image.Lost) != 0

	switch {
	case s.condition == image.Staged:
		return fmt.Errorf("%s belongs to an unfinished restore; complete it first: %w", p.Addr, segue.ErrRefused)
	case p.kind == nil:
		return UnknownKind(h.Kinds, p.Addr.Kind)
	case r.Schema != 0 && r.Schema != uint32(p.kind.State.Head()) && s.condition != image.Parked:
		return fmt.Errorf("the new state of %s has schema version %d, but its owner has %d; read the process again: %w",
			p.Addr, r.Schema, p.kind.State.Head(), segue.ErrRefused)
	case r.Force, r.Tag == "" && absent, r.Tag != "" && r.Tag == s.tag:
		return h.admit(p)
	case r.Tag == "":
		return fmt.Errorf("%s exists; give the etag of its current state, or force the change: %w", p.Addr, segue.ErrRefused)
	case absent:
		return fmt.Errorf("%s no longer exists; omit the etag to create it: %w", p.Addr, segue.ErrRefused)
	}

	return fmt.Errorf("%s has changed since it was read; read it again, or force the change: %w", p.Addr, segue.ErrRefused)
}

// validate returns a copy of draft that has passed the checks of its schema. An error is
// disclosed only if it is the same without the values of masked fields.
func (p *process) validate(view *statejson.View, edit statejson.Edit, draft any) (any, error) {
	state, err := p.kind.reload(draft)
	if err == nil || !p.masks() {
		return state, err
	}

	edit.Blind, draft = true, p.kind.State.New()

	if _, _, failed := view.Apply(edit, draft); failed == nil {
		if _, blind := p.kind.reload(draft); blind != nil && blind.Error() == err.Error() {
			return nil, err
		}
	}

	return nil, fmt.Errorf("it fails the checks of its schema; %s", withheldText)
}

// reload returns a state as it would arrive from another node.
func (k *Kind) reload(state any) (any, error) {
	b, err := k.State.Encode(state)
	if err != nil {
		return nil, err
	}

	return k.State.Decode(b)
}
