package image

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/wire"
)

// ForBackup turns a [Checkpoint] or [Store] image into an [Opaque] one, without decoding the state. The result
// has no record if the process is lost or has left nothing behind. The provenance describes the copy.
func (x *Codec) ForBackup(addr segue.Address, saved Image, from Provenance) (backupfile.Process, error) {
	p := backupfile.Process{Address: addr}
	if saved.Root.Bytes == nil {
		return p, nil
	}

	r, table, err := saved.Root.Open(x.Now())
	if err != nil {
		return p, err
	}

	switch {
	case r.Codec == handoff.CodecMsgpack:
		p.Condition = backupfile.Served
	case r.Exists():
		p.Condition = backupfile.Ended
	case r.Codec == handoff.CodecLost && len(r.Ext) > 0:
		p.Condition = backupfile.Poisoned
	default:
		return p, nil
	}

	chunks := slices.Clone(saved.Chunks)
	attachZones(&r, chunks)
	delete(r.Ext, extUnread)

	r.Ext = with(r.Ext, extProvenance, trace(&r, saved.Root.Ver, from).encode())

	if err := embed(&r, Opaque(), chunks); err != nil {
		return p, err
	}

	ids := table.RequestIDs(x.Now())
	if p.Condition == backupfile.Ended {
		handoff.ForgetReplies(ids)
	}

	sealed, err := r.Seal(ids, x.Now())
	p.Record = sealed.Bytes

	return p, err
}

// Retained returns the provenance that [Codec.ForBackup] has given a process, or nil for any other process of a backup.
func (x *Codec) Retained(p backupfile.Process) *Provenance {
	r, _ := handoff.Sealed{Bytes: p.Record}.Record(x.Now()) // an unreadable record has no notes

	if from := ProvenanceOf(r.Ext); from != nil && from.Epoch == 0 {
		return from
	}

	return nil
}

// DelayTimers adds a duration, which may be negative, to the time that the timers of a record have left.
func DelayTimers(r *handoff.Record, by time.Duration) {
	for i := range r.Timers {
		r.Timers[i].Remaining += int64(by)
	}
}

// timersField is the encoded name of [handoff.Record].Timers.
const timersField = "i"

// Backdate returns an [Opaque] record whose timers count from some time before it was made. The result is in parts that refer to
// the record, because a node has admitted no further copy of a large one.
func Backdate(record []byte, by time.Duration) (parts [][]byte, err error) {
	fields, err := wire.SplitMap(record, nil)
	if err != nil {
		return nil, fmt.Errorf("decode record: %w", err)
	}

	var r handoff.Record

	at := slices.IndexFunc(fields, func(f wire.Field) bool { return string(f.Name) == timersField })
	if at >= 0 {
		if err := wire.Unmarshal(fields[at].Value, &r.Timers, wire.TransferLimits()); err != nil {
			return nil, fmt.Errorf("decode timers: %w", err)
		}
	}

	if len(r.Timers) == 0 {
		return [][]byte{record}, nil
	}

	DelayTimers(&r, by)

	fields[at].Value, err = wire.AppendState(nil, r.Timers)
	if err != nil {
		return nil, fmt.Errorf("encode timers: %w", err)
	}

	parts = [][]byte{wire.AppendMapHead(nil, len(fields))}
	for _, f := range fields {
		parts = append(parts, wire.AppendKey(nil, string(f.Name)), f.Value)
	}

	return parts, nil
}

// StateOf returns the state in a self-contained record, converted to this release. It calls functions of the service.
func (x *Codec) StateOf(addr segue.Address, r *handoff.Record) (any, error) {
	c, _, err := x.decodeCopy(addr, *r, nil)
	if err == nil && c.State == nil {
		err = errors.New("the record has no state that this release serves")
	}

	return c.State, err
}
