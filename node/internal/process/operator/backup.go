package operator

import (
	"errors"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// MaxInline is the largest record that a backup or restore sends inside a request or reply, in bytes.
const MaxInline = 256 << 10

// A BackupQuery is the body of a [handoff.MessageBackup]. With no field set, it asks for a copy of the process. It
// is part of the wire format.
type BackupQuery struct {
	Delivered []handoff.ClientID `msgpack:"d"` // which of these messages has the process received?
	Staging   bool               `msgpack:"s"` // which restore holds the process?
}

// A BackupReply answers a [BackupQuery]. It is part of the wire format.
type BackupReply struct {
	Saved     Saved              `msgpack:"p"`
	Outbox    bool               `msgpack:"o"` // the record has undelivered messages
	Delivered []handoff.ClientID `msgpack:"d"`
	Staging   Staging            `msgpack:"s"`
	Presence  Presence           `msgpack:"e,omitempty"` // set only for a Staging query
	// Ver is set for a Staging query if the process is present, and Resumed if it also has a provenance.
	Resumed *image.Provenance `msgpack:"r,omitempty"`
	Ver     uint64            `msgpack:"v,omitempty"`
}

// Against compares the process that answered a Staging query with its state in a retained copy. Either may lack a
// provenance.
func (a *BackupReply) Against(saved *image.Provenance) image.Standing {
	if a.Resumed == nil || saved == nil {
		return image.UpToDate
	}

	return a.Resumed.Against(saved, a.Ver)
}

// Saved is a process of a backup on its way between nodes. It is part of the wire format.
type Saved struct {
	Condition backupfile.Condition `msgpack:"c"`
	Record    []byte               `msgpack:"r"`
	Offer     *bulk.Ref            `msgpack:"o"` // where to fetch a record over [MaxInline]; replaces Record
}

// Offer prepares a record for another node.
func (o *Service) Offer(c backupfile.Condition, record []byte) Saved {
	if len(record) > MaxInline {
		return Saved{Condition: c, Offer: o.offer(record)}
	}

	return Saved{Condition: c, Record: record}
}

// backUp runs the turn of a [handoff.MessageBackup]. As with any read, the reply is held until the state that it
// shows can no longer be rolled back. The turn neither activates the process nor resets its idle time.
func (o *Service) backUp(p host.Process, q *BackupQuery) (*BackupReply, error) {
	var reply BackupReply

	err := image.Isolate(func() (err error) {
		_ = p.Open() // if the record cannot be opened, save reports that

		switch {
		case q.Staging:
			reply.Staging, reply.Presence = stagingOf(p), presenceOf(p, false)
			if reply.Presence == Present {
				reply.Resumed, reply.Ver = image.ProvenanceOf(p.Notes()), p.Effect.Ver
			}
		case p.Is(image.Staged):
			err = fmt.Errorf("%s belongs to an unfinished restore; complete it first: %w", p.Addr, segue.ErrRefused)
		case len(q.Delivered) > 0:
			reply.Delivered = o.Driver().Remembered(p.Shard(), p.Addr, q.Delivered)
		default:
			reply, err = o.save(p)
			reply.Saved = o.Offer(reply.Saved.Condition, reply.Saved.Record)
		}

		return err
	})

	return &reply, err
}

// SaveSmall copies a process for a backup during another turn. It reports false if only a [handoff.MessageBackup] can do that.
func (o *Service) SaveSmall(p host.Process) (saved Saved, ok bool) {
	_ = image.Isolate(func() error { // that turn reports the error
		if !p.Is(image.Live) || len(p.Outbox()) > 0 {
			return nil
		}

		reply, err := o.save(p)
		saved, ok = reply.Saved, err == nil && len(reply.Saved.Record) <= MaxInline

		return err
	})

	return saved, ok
}

// save encodes a process as one self-contained record.
func (o *Service) save(p host.Process) (BackupReply, error) {
	if o.AdmitCopy != nil {
		done, err := o.AdmitCopy(p)
		if err != nil {
			return BackupReply{}, err
		}
		defer done()
	}

	ids := o.Driver().RequestIDs(p.Shard(), p.Addr)
	if p.Is(image.Ended | image.Lost) { // replies may quote the state that was deleted
		handoff.ForgetReplies(ids)
	}

	saved, err := p.Encode(image.Opaque(), image.Envelope{Ver: p.Effect.Ver, Table: ids, Trim: true})
	if err != nil {
		return BackupReply{}, err
	}

	condition := backupfile.Ended

	switch { // Encode has tried to load the state, so the condition is current
	case p.Is(image.Live), p.Is(image.Parked) && errors.Is(p.Load(), image.ErrHeld):
		condition = backupfile.Served
	case p.Is(image.Poisoned):
		condition = backupfile.Poisoned
	case p.Is(image.Parked):
		condition = backupfile.Parked
	case !p.Remains() && len(ids) == 0:
		return BackupReply{}, host.NotFound(p.Addr)
	}

	return BackupReply{Saved: Saved{Condition: condition, Record: saved.Root.Bytes}, Outbox: len(p.Outbox()) > 0}, nil
}

// DecodeReply decodes the reply to a request of a backup or restore.
func DecodeReply[T any](b handoff.Body) (*T, error) {
	v := new(T)
	if err := wire.UnmarshalOpen(b.Bytes, v, codec.Limits()); err != nil {
		return nil, fmt.Errorf("decode the reply to %s: %w", b.Name, err)
	}

	return v, nil
}
