package image

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/wire"
)

// Names that are part of the record format.
const (
	// ExtDue is the entry in which the host describes the timers further. It has the prefix of timers' periods, as a [Stamp] does.
	ExtDue = "period/\x00due"
	// HeldPrefix begins the ID of a timer that holds a sent message for its retry.
	HeldPrefix = "$retry/"
)

// An Image is an encoded process.
type Image struct {
	Root   handoff.Sealed
	Chunks [][]byte // precede Root
}

// An Envelope holds the parts of a record that the caller keeps outside the [Content].
type Envelope struct {
	Ver    uint64
	Table  []handoff.Entry
	Timers []handoff.Timer // the encoder modifies them
	Due    []byte          // the entry [ExtDue] for Timers
	State  []byte          // optional: the fields of the state outside containers, already encoded in this release's version
	Lost   bool            // record the state as lost
	Unread bool            // the audience must keep the record even if it cannot read it
	Trim   bool            // drop the residue that no running release needs

	memo     *schema.Memo
	unhashed bool
}

// A part is the portion of a state with containers that a record holds in place of the whole state.
type part struct {
	root   any          // the fields outside containers; in a rehearsal's [Sample], also some entries
	chunk  []byte       // the newest entries; nil in a sample
	before segue.Digest // hash of the chunks that precede the record
	ahead  [][]byte     // those chunks, unless they have been sent
}

// Encode returns the image of a process between two turns. Its root is self-contained, except in
// a [Checkpoint]. A [Copy] that is in progress is not disturbed.
func (x *Codec) Encode(c *Content, to Audience, env Envelope) (Image, error) {
	if to.reader == store && c.HasContainers() {
		to = Opaque()
	}

	c.loadIfNewer(to)

	if env.Lost || !c.Divides(to) || !c.needsChunks(to) {
		root, err := x.EncodeRecord(c, to, env)

		return Image{Root: root}, err
	}

	return x.encodeChunked(c, to, env)
}

func (x *Codec) encodeChunked(c *Content, to Audience, env Envelope) (Image, error) {
	view := c.kind.Layout.Root(c.State) // shares the entries, but not the tracking of changes
	c.kind.Layout.Adopt(view, c.State)

	o := newCopy(x.newChunkWriter(c.Addr, c.kind, to), view, c.foreign())

	ahead, last, err := o.writeAll()
	if err != nil {
		return Image{}, err
	}

	return o.finish(c, last, env, ahead)
}

// EncodeRecord returns a process as one record without chunks, whatever its size.
func (x *Codec) EncodeRecord(c *Content, to Audience, env Envelope) (handoff.Sealed, error) {
	return x.seal(c, to, &env, nil)
}

// EncodeDelta returns a record that builds on the version before env.Ver. It has the fields outside containers,
// and the container entries that changed since.
func (x *Codec) EncodeDelta(c *Content, changed section.Piece, to Audience, env Envelope) (handoff.Sealed, error) {
	w := x.newChunkWriter(c.Addr, c.kind, to)

	chunks, err := w.encode(changed, false, wire.MaxState)
	if err != nil {
		return handoff.Sealed{}, err
	}

	if len(chunks) > 1 {
		return handoff.Sealed{},
			fmt.Errorf("%s: a turn changed %d entries, which exceeds the %d bytes that the other node accepts at once: %w",
				c.Addr, changed.Entries, wire.MaxState, segue.ErrTooLarge)
	}

	sealed, err := x.seal(c, to, &env, &part{root: c.kind.Layout.Root(c.State), chunk: chunks[0]})
	sealed.Base = env.Ver - 1

	return sealed, err
}

// seal builds every record of a [Content]. If p is nil, the record has the whole state.
func (x *Codec) seal(c *Content, to Audience, env *Envelope, p *part) (handoff.Sealed, error) {
	defer c.keepPacked(c.encoded) // a conversion decodes a packed state, so pack it again

	// The record of an unreadable state is passed on unchanged, unless an assembler still holds its containers' entries.
	if err := c.loadFor(to); err != nil && (!c.Is(Parked) || c.Assembling()) {
		return handoff.Sealed{}, err
	}

	b := buffers.Get().(*buffer)
	defer b.free()

	if err := x.addState(b, c, to, env, p); err != nil {
		return handoff.Sealed{}, fmt.Errorf("encode %s: %w", c.Addr, err)
	}

	r := &b.record
	r.Ver, r.Kind = env.Ver, c.Addr.Kind

	if env.Unread {
		r.Ext = with(r.Ext, extUnread, nil)
	}

	var ahead [][]byte
	if p != nil {
		ahead = p.ahead
		defer handoff.FreePiece(p.chunk) // the record has a copy
	}

	if err := errors.Join(x.markMajor(r, c, to), x.addMessages(r, c.kind, to, env), embed(r, to, ahead)); err != nil {
		return handoff.Sealed{}, fmt.Errorf("%s: %w", c.Addr, err)
	}

	r.Table = b.table
	seal := (*handoff.Record).Seal
	if env.unhashed || to.reader == store {
		seal = (*handoff.Record).SealUnhashed
	}

	sealed, err := seal(r, x.AdaptTable(c, to, env.Table), x.Now())
	b.table = r.Table

	if err != nil {
		return handoff.Sealed{}, fmt.Errorf("%s: %w", c.Addr, err)
	}

	return sealed, nil
}

// loadFor loads the state, unless it is already encoded as the audience needs it.
func (c *Content) loadFor(to Audience) error {
	if c.encoded != "" && to.Version(c.kind.State) == c.kind.State.Head() {
		return nil
	}

	c.loadIfNewer(to)

	return c.Load()
}

// loadIfNewer decodes even a held record if it is too new for the audience. This release has then served it, and only it can convert
// it back. [Content.Load] reports any failure.
func (c *Content) loadIfNewer(to Audience) {
	if r := c.Undecoded(); r != nil && c.kind.held() && schema.Version(r.Schema) > to.Version(c.kind.State) {
		_ = c.load()
	}
}

// addState fills the record of b with the state, residue, outbox and notes.
func (x *Codec) addState(b *buffer, c *Content, to Audience, env *Envelope, p *part) error {
	r, condition := &b.record, c.Condition()

	if condition != Parked {
		r.Residue = c.residue()
		r.Outbox = c.Outbox()
		r.Ext = c.Notes()
	}

	switch {
	case condition == Poisoned:
		r.Codec, r.Ext = handoff.CodecLost, x.notesFor(c, to)
	case env.Lost:
		r.Codec = handoff.CodecLost
	case condition == Parked:
		*r = *c.record
	case condition == Live:
		s, v := c.kind.State, to.Version(c.kind.State)
		if env.Trim && len(r.Residue) > 0 {
			r.Residue = x.TrimResidue(s, r.Residue)
		}

		if p != nil {
			r.Piece, r.Pieces = p.chunk, p.before
		}

		r.State = env.State
		if r.State == nil || v != s.Head() || (p == nil && c.HasContainers()) {
			b.ctx.Memo = env.memo

			if err := b.encodeState(c, s, v, p); err != nil {
				return err
			}

			r.State = b.state
		}

		r.Schema = uint32(v)
		r.Fingerprint = s.FingerprintOf(v)
		r.Codec = handoff.CodecMsgpack
	}

	if p != nil && p.chunk == nil {
		r.Ext = with(r.Ext, extSample, nil)
	}

	return nil
}

// addMessages adds the timers, and converts them, the outbox and the dead letters to the audience's versions.
func (x *Codec) addMessages(r *handoff.Record, k *Kind, to Audience, env *Envelope) error {
	if to.OlderMessages() {
		r.Outbox = slices.Clone(r.Outbox)
		for i := range r.Outbox {
			x.downgradeSent(to, r.Outbox[i].To, &r.Outbox[i].Request.Body)
		}
	}

	timers := env.Timers
	if env.Due != nil {
		r.Ext = with(r.Ext, ExtDue, env.Due)
	}

	if err := x.downgradeDeadLetters(r, to); err != nil {
		return err
	}

	r.Timers = timers
	if timers == nil {
		r.Timers = []handoff.Timer{} // nil would not be encoded as an empty list
	}

	if Packed(r) { // a parked record that came with its timer messages in an extension entry keeps that form
		return packTimers(r)
	}

	if k != nil && to.Restarts(k.Name) { // another major version only puts the timers on the shelf, so do not convert them
		return nil
	}

	for i := range timers {
		// Like a message in an outbox, one that waits for a retry keeps its version if it cannot be converted.
		if err := to.downgrade(k, &timers[i].Body); err != nil && !strings.HasPrefix(timers[i].ID, HeldPrefix) {
			return fmt.Errorf("timer %q: %w", timers[i].ID, err)
		}
	}

	return nil
}

// embed packs chunks and timer messages into a record if its audience needs it self-contained.
func embed(r *handoff.Record, to Audience, ahead [][]byte) error {
	if (to.reader != checkpoint && len(ahead) > 0) || (to.reader == opaque && !Packed(r)) {
		return pack(r, ahead)
	}

	return nil
}

// A buffer is the reusable memory in which a record is built.
type buffer struct {
	record handoff.Record
	ctx    schema.Ctx
	state  []byte
	table  []handoff.Entry
}

var buffers = sync.Pool{New: func() any { return new(buffer) }}

// Limits of the memory that a free buffer keeps.
const (
	maxBufferBytes   = 8 * chunkBytes
	maxBufferEntries = 64
)

func (b *buffer) free() {
	if cap(b.state) > maxBufferBytes {
		b.state = nil
	}

	if cap(b.table) > maxBufferEntries {
		b.table = nil
	}

	clear(b.table)
	*b = buffer{state: b.state, table: b.table[:0]}
	buffers.Put(b)
}

// encodeState sets b.state and updates the residue of b.record. A state that is not loaded is copied.
func (b *buffer) encodeState(c *Content, s schema.Mover, v schema.Version, p *part) error {
	if c.encoded != "" {
		b.state = append(b.state[:0], c.encoded...)

		return nil
	}

	r := &b.record
	state := c.State
	share := schema.Everything
	if p != nil {
		state = p.root
		share = schema.Ordinary
	}

	b.ctx = schema.Ctx{Process: c.Addr.Key, Residue: (*schema.Residue)(&r.Residue), Share: share, Memory: b.state, Memo: b.ctx.Memo}

	encoded, err := s.EncodeAs(&b.ctx, state, v)
	if err == nil {
		b.state = encoded
	}

	return err
}
