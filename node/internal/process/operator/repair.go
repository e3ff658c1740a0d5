package operator

import (
	"errors"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/membudget"
	"github.com/segue-cluster/segue/internal/text/wiretext"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/internal/wire/statejson"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// A Repair is the body of a [handoff.MessageRepair]. It replaces the state of a process, or creates or deletes
// one. It is part of the wire format.
type Repair struct {
	Delete bool    `msgpack:"d"` // unconditional; the other fields are unused
	State  Payload `msgpack:"j"`
	Schema uint32  `msgpack:"s"` // schema version of State; 0 for the owner's version
	Tag    string  `msgpack:"e"` // etag of the [Description] that was edited; empty if there must be no state
	Force  bool    `msgpack:"f"` // ignore Tag
	DryRun bool    `msgpack:"n"` // change nothing; [segue.ErrNotFound] then stands for success

	// Patch merges State into the live state, and makes Tag optional.
	Patch bool `msgpack:"m,omitempty"`
}

// repair runs the turn of a [handoff.MessageRepair]. It changes nothing if it fails.
func (o *Service) repair(p host.Process, r *Repair) (*bool, error) {
	if r.Delete {
		return nil, remove(p)
	}

	var (
		state any
		s     shownState
	)

	memory := &membudget.Claim{Pool: o.Memory}
	defer memory.Release()

	err := isolate(p, func() (err error) {
		s = o.see(p, memory)
		state, _, _, err = o.checkRepair(p, &s, r)

		return err
	})

	switch {
	case err != nil:
		return nil, err
	case r.DryRun:
		return nil, host.ErrNoop
	}

	if s.kept != nil {
		p.Resume(s.kept)
	}

	p.Replace(state)

	return new(true), nil
}

// remove ends a process in any condition. Messages that it has sent are still delivered.
func remove(p host.Process) error {
	if _, unopened := p.Unopened(); !unopened && p.Is(image.Ended|image.Lost) {
		return host.NotFound(p.Addr)
	}

	p.Clear()

	return nil
}

// checkRepair returns the state that a repair would give to a process, and how it differs.
func (o *Service) checkRepair(p host.Process, s *shownState, r *Repair) (state any, changes []statejson.Change, total int, err error) {
	if err := o.mayRepair(p, s, r); err != nil {
		return nil, nil, 0, err
	}

	edit := statejson.Edit{JSON: r.State.Inline, Exact: r.Tag == s.tag, Memory: s.memory}
	if r.State.Offer != nil {
		if err := s.memory.Take(2 * r.State.Offer.Size); err != nil {
			return nil, nil, 0, err
		}

		edit.JSON, err = o.Fetch(r.State.Offer)
		if err != nil {
			// A large value can be fetched only once, so return a code that the router does not retry.
			return nil, nil, 0, segue.FromCode(segue.ErrDeadline.Code(), fmt.Sprintf("fetch the new state of %s: %v", p.Addr, err))
		}
	}

	draft := p.Kind().State.New()

	if r.Patch {
		edit, err = s.view.Patch(edit)
	}

	if err == nil {
		changes, total, err = s.view.Apply(edit, draft)
	}

	if errors.Is(err, segue.ErrMemoryLimit) {
		return nil, nil, 0, fmt.Errorf("the new state of %s: %w", p.Addr, err)
	}

	if err == nil {
		state, err = validate(p, s.view, edit, draft)
	}

	// Do not wrap err: it may come from the application, with a code that would make the router retry.
	if err != nil {
		return nil, nil, 0, fmt.Errorf("%s %s: %s: %w",
			wiretext.InvalidState, p.Addr, wire.Clip(err.Error(), host.MaxDeadReason), segue.ErrBadRequest)
	}

	return state, changes, total, nil
}

// mayRepair checks the preconditions of a repair.
func (o *Service) mayRepair(p host.Process, s *shownState, r *Repair) error {
	absent := s.condition&(image.Ended|image.Lost) != 0

	switch {
	case s.condition == image.Staged:
		return fmt.Errorf("%s belongs to an unfinished restore; complete it first: %w", p.Addr, segue.ErrRefused)
	case p.Kind() == nil:
		return kind.Unknown(o.Kinds, p.Addr.Kind)
	case r.Patch:
		return mayPatch(p, s, r.Tag)
	case r.Schema != 0 && r.Schema != uint32(p.Kind().State.Head()) && s.condition != image.Parked:
		return fmt.Errorf("the new state of %s has schema version %d, but its owner has %d; read the process again: %w",
			p.Addr, r.Schema, p.Kind().State.Head(), segue.ErrRefused)
	case r.Force, r.Tag == "" && absent, r.Tag != "" && r.Tag == s.tag:
		return p.Admit()
	case r.Tag == "":
		return fmt.Errorf("%s exists; give the etag of its current state, or force the change: %w", p.Addr, segue.ErrRefused)
	case errors.Is(s.unshown, segue.ErrMemoryLimit):
		return fmt.Errorf("compare the state of %s: %w", p.Addr, s.unshown)
	case absent:
		return fmt.Errorf("%s no longer exists; omit the etag to create it: %w", p.Addr, segue.ErrRefused)
	}

	return fmt.Errorf("%s has changed since it was read; read it again, or force the change: %w", p.Addr, segue.ErrRefused)
}

func mayPatch(p host.Process, s *shownState, tag string) error {
	switch {
	case s.condition&(image.Ended|image.Lost) != 0:
		return host.NotFound(p.Addr)
	case s.condition != image.Live:
		return fmt.Errorf(`%s is poisoned or parked; review it with "segue processes get", and resume it with "put": %w`,
			p.Addr, segue.ErrRefused)
	case s.unshown != nil:
		return fmt.Errorf("the state of %s cannot be patched: %w", p.Addr, s.unshown)
	case tag != "" && tag != s.tag:
		return fmt.Errorf("%s has changed since it was read; read it again, or omit the etag: %w", p.Addr, segue.ErrRefused)
	}

	return nil
}

// validate returns a copy of draft that has passed the checks of its schema. An error text might quote masked
// fields, so it is returned only if a draft without their values fails with the same text.
func validate(p host.Process, view *statejson.View, edit statejson.Edit, draft any) (any, error) {
	state, err := reload(p.Kind(), draft)
	if err == nil || !masks(p) {
		return state, err
	}

	edit.Blind, draft = true, p.Kind().State.New()

	if _, _, failed := view.Apply(edit, draft); failed == nil {
		if _, blind := reload(p.Kind(), draft); blind != nil && blind.Error() == err.Error() {
			return nil, err
		}
	}

	return nil, fmt.Errorf("it fails the checks of its schema; %s", withheldText)
}

// reload returns a state as it would arrive from another node.
func reload(k *kind.Kind, state any) (any, error) {
	b, err := k.State.Encode(state)
	if err != nil {
		return nil, err
	}

	return k.State.Decode(b)
}
