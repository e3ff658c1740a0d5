package host

import (
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/backupfile"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/bulk"
	"github.com/segue-cluster/segue/node/internal/codec"
	"github.com/segue-cluster/segue/node/internal/image"
)

// MaxInline is the largest record that a backup or restore sends inside a request or reply, in bytes.
const MaxInline = 256 << 10

// A BackupQuery is the body of a [handoff.MessageBackup]. Without fields it asks for a copy. It is wire.
type BackupQuery struct {
	Delivered []handoff.ClientID `msgpack:"d"` // which of these messages has the process received?
	Staging   bool               `msgpack:"s"` // which restore holds the process?
}

// A BackupReply answers a [BackupQuery]. It is wire.
type BackupReply struct {
	Saved     Saved              `msgpack:"p"`
	Outbox    bool               `msgpack:"o"` // the record has undelivered messages
	Delivered []handoff.ClientID `msgpack:"d"`
	Staging   Staging            `msgpack:"s"`
	Presence  Presence           `msgpack:"e,omitempty"` // with Staging
}

// Saved is a process of a backup on its way between nodes. It is wire.
type Saved struct {
	Condition backupfile.Condition `msgpack:"c"`
	Record    []byte               `msgpack:"r"`
	Offer     *bulk.Ref            `msgpack:"o"` // replaces a record over [MaxInline]
}

// Offer prepares a record for another node.
func (h *Host) Offer(c backupfile.Condition, record []byte) Saved {
	if len(record) > MaxInline {
		return Saved{Condition: c, Offer: h.Offers.Add(h.self.Node, record)}
	}

	return Saved{Condition: c, Record: record}
}

// backUp runs the turn of a [handoff.MessageBackup]. As a read, its reply waits until the state
// that it shows cannot be undone. It neither activates the process nor counts as its use.
func (h *Host) backUp(p *process, e *handoff.Effect, q *BackupQuery) handoff.Ran {
	var reply BackupReply

	err := image.Isolate(func() (err error) {
		_ = h.open(p) // save reports a failure

		switch {
		case q.Staging:
			reply.Staging, reply.Presence = p.staging(), p.presence(false)
		case p.Is(image.Staged):
			err = fmt.Errorf("%s belongs to an unfinished restore; complete it first: %w", p.Addr, segue.ErrRefused)
		case len(q.Delivered) > 0:
			reply.Delivered = h.driver.Remembered(p.shard, p.Addr, q.Delivered)
		default:
			reply, err = h.save(p, e)
		}

		return err
	})
	if err != nil {
		return skip(err)
	}

	res := answer(e, &reply)
	res.Noop = true

	return res
}

// save encodes a process as one self-contained record.
func (h *Host) save(p *process, e *handoff.Effect) (BackupReply, error) {
	ids := h.driver.RequestIDs(p.shard, p.Addr)

	saved, err := h.encode(p, image.Opaque(), image.Envelope{Ver: e.Ver, Table: ids, Trim: true})
	if err != nil {
		return BackupReply{}, err
	}

	condition := backupfile.Ended

	switch { // encoding has tried to load it
	case p.Is(image.Live):
		condition = backupfile.Served
	case p.Is(image.Poisoned):
		condition = backupfile.Poisoned
	case p.Is(image.Parked):
		condition = backupfile.Parked
	case !p.Remains() && len(ids) == 0:
		return BackupReply{}, notFound(p.Addr)
	}

	return BackupReply{Saved: h.Offer(condition, saved.Root.Bytes), Outbox: len(p.Outbox()) > 0}, nil
}

// DecodeReply decodes the reply to a request of a backup or restore.
func DecodeReply[T any](b handoff.Body) (*T, error) {
	v := new(T)
	if err := wire.UnmarshalOpen(b.Bytes, v, codec.Limits()); err != nil {
		return nil, fmt.Errorf("decode the reply to %s: %w", b.Name, err)
	}

	return v, nil
}
