package image

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/wire"
)

// Decode replaces the content by that of r, and takes ownership of r. The state stays encoded until
// [Content.Load]. The caller must copy the timers from r before it calls Load.
func (c *Content) Decode(r *handoff.Record) {
	attachZones(r, nil)
	delete(r.Ext, extUnread)

	if bodies, _ := entry[timerBodies](r, extTimers); len(bodies) > 0 { // if the entry is damaged, Load reports it
		for i := range r.Timers {
			if b, ok := bodies[r.Timers[i].ID]; ok {
				r.Timers[i].Body = b
			}
		}
	}

	r.Outbox = slices.Clip(r.Outbox) // its array may be shared
	c.State = nil
	c.encoded = ""
	c.record = r

	if !c.Is(Parked) {
		r.Residue = nil
	}

	if !c.Assembling() || Packed(r) { // a packed record supersedes the chunks of an unfinished copy
		c.large = nil
	}
}

// decodeCopy decodes a record into a scratch process, and also returns the envelope with which to encode it again.
func (x *Codec) decodeCopy(addr segue.Address, r handoff.Record, chunks *Assembler) (*Content, Envelope, error) {
	r.Ext, r.Timers = maps.Clone(r.Ext), slices.Clone(r.Timers)

	c := x.NewContent(addr)
	c.Attach(chunks)
	x.Open(&c, &r)

	env := Envelope{Ver: r.Ver, Timers: slices.Clone(r.Timers)}

	return &c, env, c.load()
}

// Defer is an alternative to [Content.Load] after [Content.Decode]: it changes the condition to [Live], but leaves
// the state encoded until a later Load. It reports whether it could, which requires a state in this release's
// schema version that passes validation without being decoded.
func (c *Content) Defer() bool {
	r := c.record
	if r == nil || r.Codec != handoff.CodecMsgpack || c.large != nil || len(r.Piece)+len(r.Ext) > 0 {
		return false
	}

	if !c.kind.current(r) || !c.kind.lazy || len(r.State) > wire.MaxRecord || !c.kind.State.Reads(r.State) {
		return false // the size limit exists because deferring copies the bytes twice: below and in loadDeferred
	}

	c.encoded = string(r.State)
	c.retain(r.Residue, r.Outbox, nil)

	return true
}

// Recycle frees a record that was passed to Decode, and its encoding, unless c still refers to them.
func (c *Content) Recycle(r *handoff.Record, encoding []byte) {
	if c.record == nil && c.large == nil && len(r.State) > len(encoding)/2 { // c keeps nothing that points into encoding
		handoff.FreeRecord(encoding)
	}

	if c.record != r {
		r.Free()
	}
}

// Load decodes the state, if that has not been done. A state of an unknown kind stays parked without an error. If
// decoding fails, the received chunks are embedded in the parked record, so that it can be passed on. If that
// fails too, [Content.Assembling] stays true.
//
// While [Kind].Held reports true, it decodes no record, and fails with [ErrHeld].
func (c *Content) Load() error {
	if c.Is(Parked) && c.kind.held() {
		return cmp.Or(c.park(), ErrHeld)
	}

	return c.load()
}

// ErrHeld says that a record is not decoded, although it may be readable.
var ErrHeld = errors.New("the release of this node is not approved, and does not decode state")

func (c *Content) load() error {
	switch r := c.Undecoded(); {
	case r != nil && len(r.Piece) > 0:
		return c.loadChunks()
	case !c.Assembling():
	case c.record != nil && !c.Is(Live): // a whole record supersedes the chunks
		c.large = nil
	case c.large.in.err != nil:
		return c.large.in.err
	}

	switch {
	case c.encoded != "":
		return c.loadDeferred()
	case c.kind == nil || c.record == nil || c.record.Codec != handoff.CodecMsgpack:
		return nil
	}

	return c.build(nil)
}

func (c *Content) loadDeferred() error {
	b := buffers.Get().(*buffer)
	defer b.free()

	b.state = append(b.state[:0], c.encoded...)

	state, err := c.kind.State.Decode(b.state)
	if err != nil {
		return fmt.Errorf("decode state: %w", err)
	}

	c.State, c.encoded = state, ""

	return nil
}

// loadChunks loads a state whose entries arrived before its record, or are packed in it.
func (c *Content) loadChunks() error {
	if !c.Assembling() {
		if c.kind == nil {
			return nil
		}

		a := &Assembler{addr: c.Addr, kind: c.kind}
		a.addPacked(c.record)

		return c.build(a)
	}

	err := c.build(c.large.in)
	if err == nil {
		return nil
	}

	return cmp.Or(c.park(), err)
}

// park embeds any received chunks in the record, which alone is only the last delta, and must not be stored or passed on.
func (c *Content) park() error {
	if !c.Assembling() || len(c.record.Piece) == 0 { // a whole record supersedes the chunks
		c.large = nil

		return nil
	}

	if incomplete := c.large.in.packInto(c.record); incomplete != nil {
		return incomplete
	}

	c.large = nil

	return nil
}

// build decodes the state of the record, and adds the entries of a unless that is nil.
func (c *Content) build(a *Assembler) error {
	if a != nil && a.err != nil {
		return a.err
	}

	r, s := c.record, c.kind.State
	residue, v := schema.Residue(r.Residue), schema.Version(r.Schema)

	share := schema.Everything
	if _, sample := r.Ext[extSample]; sample || a != nil {
		share = schema.Ordinary
	}

	if err := s.Check(v, r.Fingerprint); err != nil {
		return fmt.Errorf("decode state: %w", err)
	}

	state, err := s.DecodeFrom(&schema.Ctx{Process: c.Addr.Key, Residue: &residue, Share: share}, r.State, v)
	if err != nil {
		return fmt.Errorf("decode state: %w", err)
	}

	if a != nil {
		if err := a.finish(state, r); err != nil {
			return err
		}
	}

	notes := r.Ext
	if Packed(r) {
		if err := c.kind.checkPackedTimers(r); err != nil {
			return err
		}

		notes = without(notes, extTimers, extChunks)
	}

	c.State, c.large = state, nil
	c.retain(residue, r.Outbox, notes)

	if a != nil && len(a.foreign) > 0 {
		c.large = &large{foreign: a.foreign}
	}

	return nil
}
