package image

import (
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/wire"
)

// Names of record entries, which are part of the wire format.
const (
	extUnread = "unread" // the target must keep the record even if it cannot read it
	extSample = "sample" // the state is partial, or a panic interrupted its change, so its invariants need not hold

	// A packed, or self-contained, record has both of these entries. A release that cannot read the record passes
	// them on unchanged.
	extTimers = "timers" // the messages of its timers, by ID; the timers themselves have none
	extChunks = "pieces" // the chunks that precede it
)

type timerBodies = map[string]handoff.Body

// Unread reports whether the receiver of a record must keep it even if it cannot read it.
func Unread(r *handoff.Record) bool {
	_, ok := r.Ext[extUnread]

	return ok
}

// Packed reports whether r, which may be nil, is a packed record.
func Packed(r *handoff.Record) bool { return r != nil && r.Ext[extTimers] != nil }

// pack makes a record self-contained.
func pack(r *handoff.Record, chunks [][]byte) error {
	if !Packed(r) {
		if err := packTimers(r); err != nil {
			return err
		}
	}

	const header = 8 // more than the encoder reserves for the length of a list or a chunk

	size := header
	for _, c := range chunks {
		size += header + len(c)
	}

	return appendEntry(make([]byte, 0, size), r, extChunks, chunks) // a growing buffer leaves garbage
}

func packTimers(r *handoff.Record) error {
	bodies := make(timerBodies, len(r.Timers))
	for i := range r.Timers {
		bodies[r.Timers[i].ID], r.Timers[i].Body = r.Timers[i].Body, handoff.Body{}
	}

	return setEntry(r, extTimers, bodies)
}

// checkPackedTimers returns an error if a packed timer message is too new for this release.
func (k *Kind) checkPackedTimers(r *handoff.Record) error {
	bodies, err := entry[timerBodies](r, extTimers)

	for id, b := range bodies {
		if s := k.message(b.Name).Request; s != nil && schema.Version(b.Version) > s.Head() {
			return fmt.Errorf("its timer %q: message %q has version %d, but this release supports up to %d: %w",
				id, b.Name, b.Version, s.Head(), segue.ErrUnsupported)
		}
	}

	return err
}

func setEntry[T any](r *handoff.Record, name string, v T) error { return appendEntry(nil, r, name, v) }

// appendEntry is [setEntry] with an empty buffer for the encoding.
func appendEntry[T any](buffer []byte, r *handoff.Record, name string, v T) error {
	b, err := wire.AppendState(buffer, v)
	if err != nil {
		return fmt.Errorf("encode entry %q: %w", name, err)
	}

	r.Ext = with(r.Ext, name, b)

	return nil
}

// entry decodes an entry of a record. It returns the zero value if there is none.
func entry[T any](r *handoff.Record, name string) (zero T, _ error) {
	b, ok := r.Ext[name]
	if !ok {
		return zero, nil
	}

	var v T
	if err := wire.UnmarshalShared(b, &v, wire.TransferLimits()); err != nil {
		return zero, fmt.Errorf("decode entry %q: %w", name, err)
	}

	return v, nil
}
