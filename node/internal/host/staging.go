package host

import (
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/image"
)

// A restore first stages every process: its saved record waits in an entry of an otherwise empty
// process, which refuses all messages. Only then is each one released, so that no timer or message
// reaches a process that is still missing. Both steps are ordinary turns, and are therefore
// mirrored, stored and moved like any other.

// The entries of a staged process beside [handoff.ExtStaged]. They are wire.
const (
	extBackup    = "staged/backup"
	extCommitted = "staged/committed"
)

// Staging says which restore holds a process. It is wire.
type Staging struct {
	Backup    string `msgpack:"b"` // ID; empty if the process is not staged
	Committed bool   `msgpack:"c"` // all processes of that backup have been staged
}

// A RestoreAction is what a [RestoreStep] does. All are idempotent. The values are wire.
type RestoreAction uint8

// The actions.
const (
	Stage RestoreAction = iota + 1
	Commit
	Release
)

// A RestoreStep is the body of a [RestoreMessage]. It is wire.
type RestoreStep struct {
	Action RestoreAction `msgpack:"a"`
	Backup string        `msgpack:"b"`
	Saved  Saved         `msgpack:"p"` // for Stage
}

// staging returns the zero value unless p is staged.
func (p *process) staging() Staging {
	_, committed := p.Notes()[extCommitted]

	return Staging{Backup: string(p.Notes()[extBackup]), Committed: committed}
}

func (h *Host) runRestoreStep(p *process, e *handoff.Effect, step *RestoreStep) handoff.Ran {
	var err error

	switch staging := p.staging(); {
	case step.Action == Stage && staging.Backup == step.Backup:
	case step.Action == Stage && p.Remains():
		err = fmt.Errorf("%s was created by another client during the restore; restore into a new cluster that receives no traffic: %w",
			p.Addr, segue.ErrRefused)
	case step.Action == Stage:
		err = h.stage(p, step)
	case staging.Backup != step.Backup:
		err = fmt.Errorf("%s is not staged: %w", p.Addr, segue.ErrNotFound)
	case step.Action == Commit:
		p.SetNote(extCommitted, nil)
	case step.Action == Release:
		err = h.release(p, e, nil)
	default:
		err = fmt.Errorf("restore action %d: %w", step.Action, segue.ErrUnsupported)
	}

	if err != nil {
		return skip(err)
	}

	return handoff.Ran{}
}

// stage replaces the state and the timers of a process by a saved record. Its messages stay.
func (h *Host) stage(p *process, step *RestoreStep) (err error) {
	if err := h.admit(p); err != nil {
		return err
	}

	record := step.Saved.Record
	if step.Saved.Offer != nil {
		record, err = h.Fetch(step.Saved.Offer)
		if err != nil { // the router must not retry with this offer
			return segue.FromCode(segue.ErrDeadline.Code(), fmt.Sprintf("fetch the record of %s: %v", p.Addr, err))
		}
	}

	h.restart(p, nil)
	p.SetNote(extBackup, []byte(step.Backup))
	p.SetNote(handoff.ExtStaged, record)

	return nil
}

// release replaces a staged process by its saved record, after amend, if not nil, has edited the
// messages. Its timers resume now.
func (h *Host) release(p *process, e *handoff.Effect, amend func(saved *image.Content) error) error {
	if p.fetched { // it was passive, so its state needs memory that the passivator has to free first
		if err := h.admit(p); err != nil {
			return err
		}
	}

	r, ids, err := handoff.Sealed{Bytes: p.Notes()[handoff.ExtStaged]}.Open(h.now())
	if err == nil && amend != nil {
		saved := h.Images.NewContent(p.Addr)
		saved.Decode(&r)
		err = amend(&saved)
		r.Outbox, r.Ext = saved.Outbox(), saved.Notes()
	}

	if err != nil {
		return fmt.Errorf("%s: %w", p.Addr, err)
	}

	h.driver.AdoptIDs(p.shard, p.Addr, ids)
	h.adopt(p, &r)

	_ = image.Isolate(func() error { return h.load(p) }) // on failure it is parked
	h.noteParked(p)

	p.opaque = p.opaque && e.Mode == handoff.Exec

	return nil
}

// CheckSaved returns why this release could not serve a saved process.
func (h *Host) CheckSaved(addr segue.Address, r handoff.Record) error {
	if h.Kinds[addr.Kind] == nil {
		return UnknownKind(h.Kinds, addr.Kind)
	}

	return h.Images.Check(addr, r)
}

// Passivates reports whether the processes of a kind can leave this node's memory, mirrored or not.
func (h *Host) Passivates(kind string) bool {
	k := h.Kinds[kind]

	return k != nil && h.Durable[kind] && !k.hasResidents() && (k.Layout == nil || k.Mirrors == 0)
}
