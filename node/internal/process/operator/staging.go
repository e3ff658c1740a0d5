package operator

import (
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// A restore first stages every process: its saved record waits in an extension ([handoff.ExtStaged]) of an
// otherwise empty process, which refuses all messages. Only when all are staged is each one released, that is,
// replaced by its saved record. No timer or message can thus reach a process that is still missing. Both steps are
// ordinary turns, and are therefore mirrored, stored and moved like any other.

// The other record extensions of a staged process, besides [handoff.ExtStaged]. They are part of the wire format.
const (
	extBackup    = "staged/backup"
	extCommitted = "staged/committed"
)

// Staging says which restore holds a process. It is part of the wire format.
type Staging struct {
	Backup    string `msgpack:"b"` // ID; empty if the process is not staged
	Committed bool   `msgpack:"c"` // all processes of that backup have been staged
}

// A RestoreAction is what a [RestoreStep] does. All are idempotent. The values are part of the wire format.
type RestoreAction uint8

// The actions.
const (
	Stage RestoreAction = iota + 1
	Commit
	Release
)

// A RestoreStep is the body of a [RestoreMessage]. It is part of the wire format.
type RestoreStep struct {
	Action RestoreAction `msgpack:"a"`
	Backup string        `msgpack:"b"`
	Saved  Saved         `msgpack:"p"` // for Stage
	// Since is set for Release if timers keep their original times. It is when the backup began, by the cluster's time in Unix
	// milliseconds.
	Since int64 `msgpack:"s,omitempty"`
}

// stagingOf returns the zero value unless p is staged.
func stagingOf(p host.Process) Staging {
	_, committed := p.Notes()[extCommitted]

	return Staging{Backup: string(p.Notes()[extBackup]), Committed: committed}
}

func (o *Service) runRestoreStep(p host.Process, step *RestoreStep) (*struct{}, error) {
	var err error

	switch held := stagingOf(p); {
	case step.Action == Stage && held.Backup == step.Backup:
	case step.Action == Stage && p.Remains():
		err = fmt.Errorf("%s was created by another client during the restore; restore into a new cluster that receives no traffic: %w",
			p.Addr, segue.ErrRefused)
	case step.Action == Stage:
		err = o.stage(p, step)
	case held.Backup != step.Backup:
		err = fmt.Errorf("%s is not staged: %w", p.Addr, segue.ErrNotFound)
	case step.Action == Commit:
		p.SetNote(extCommitted, nil)
	case step.Action == Release:
		err = o.release(p, step.Since, nil)
	default:
		err = fmt.Errorf("restore action %d: %w", step.Action, segue.ErrUnsupported)
	}

	return nil, err
}

// stage drops the state and the timers of a process, and attaches a saved record. Its outbox and dead letters
// stay.
func (o *Service) stage(p host.Process, step *RestoreStep) (err error) {
	if err := p.Admit(); err != nil {
		return err
	}

	record := step.Saved.Record
	if step.Saved.Offer != nil {
		record, err = o.Fetch(step.Saved.Offer)
		if err != nil {
			// A large value can be fetched only once, so return a code that the router does not retry.
			return segue.FromCode(segue.ErrDeadline.Code(), fmt.Sprintf("fetch the record of %s: %v", p.Addr, err))
		}
	}

	p.Clear()
	p.SetNote(extBackup, []byte(step.Backup))
	p.SetNote(handoff.ExtStaged, record)

	return nil
}

// A savedProcess is the record of a staged process during its release.
type savedProcess struct {
	image.Content

	timers []handoff.Timer
	ids    handoff.Table
	ignore []handoff.ClientID // IDs of messages that the process must acknowledge without running them
}

// release replaces a staged process by its saved record, after amend, if not nil, has edited the
// messages. Its timers resume now, unless since is set; see [RestoreStep].
func (o *Service) release(p host.Process, since int64, amend func(*savedProcess) error) error {
	// A staged process that was passive returns to memory now, so the memory limit is checked again.
	if p.Fetched() {
		if err := p.Admit(); err != nil {
			return err
		}
	}

	r, ids, err := handoff.Sealed{Bytes: p.Notes()[handoff.ExtStaged]}.Open(o.Images.Now())
	saved := savedProcess{Content: o.Images.NewContent(p.Addr), ids: ids}

	if err == nil && amend != nil {
		saved.Decode(&r)
		saved.timers = r.Timers
		err = amend(&saved)
		r.Outbox, r.Ext = saved.Outbox(), saved.Notes()
	}

	if err != nil {
		return fmt.Errorf("%s: %w", p.Addr, err)
	}

	if since != 0 {
		image.DelayTimers(&r, min(time.UnixMilli(since).Sub(o.Images.Time().Time), 0))
	}

	o.Driver().Inspect(p.Shard(), func(home *handoff.Replica) { image.ResumeSaved(&r, home.View().Epoch, p.Effect.Ver+1) })
	o.Driver().AdoptIDs(p.Shard(), p.Addr, ids)
	o.Driver().AdoptIDs(p.Shard(), p.Addr, asDelivered(saved.ignore, o.Images.Now()))
	p.Adopt(&r)

	if amend != nil { // in a running cluster, callees remember the calls that the timers have made since the backup
		p.RenewTimers()
	}

	return nil
}

// asDelivered returns the reply table of a process that has just received some messages.
func asDelivered(ids []handoff.ClientID, now int64) handoff.Table {
	entries := make([]handoff.Entry, len(ids))
	for i, id := range ids {
		entries[i] = handoff.Entry{Client: id, N: 1, At: now, Reply: handoff.Reply{Body: handoff.Body{Name: handoff.MessageRecover}}}
	}

	return handoff.NewTable(entries)
}

// CheckSaved returns why this release could not serve a saved process.
func (o *Service) CheckSaved(addr segue.Address, r handoff.Record) error {
	if o.Kinds[addr.Kind] == nil {
		return kind.Unknown(o.Kinds, addr.Kind)
	}

	return o.Images.Check(addr, r)
}
