package image

import (
	"math"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
)

// A BlockEncoder encodes processes as members of a block, which have the parts of a record
// without its outbox.
type BlockEncoder struct {
	Version schema.Version

	codec  *Codec
	to     Audience
	buffer *buffer
}

// NewBlockEncoder returns an encoder for processes of one kind. It must be closed.
func (x *Codec) NewBlockEncoder(k *Kind, to Audience) BlockEncoder {
	return BlockEncoder{Version: to.Version(k.State), codec: x, to: to, buffer: buffers.Get().(*buffer)}
}

// Encode returns a member that is valid until the next call. Of the envelope it uses the timers, which it modifies.
// It reports false if the process has more than a member can hold, or cannot be encoded.
func (e *BlockEncoder) Encode(c *Content, env *Envelope) (handoff.Contents, bool) {
	defer c.keepPacked(c.encoded) // a conversion decodes a packed state, so pack it again

	if !c.Is(Live) || c.large != nil || len(c.Outbox()) > 0 || c.HasShelf() || e.to.Restarts(c.Addr.Kind) || c.loadFor(e.to) != nil {
		return handoff.Contents{}, false
	}

	entries, ok := e.entries(c)
	r := e.reset()

	if !ok || e.codec.addState(e.buffer, c, e.to, &Envelope{Trim: true}, entries) != nil ||
		e.codec.addMessages(r, c.kind, e.to, env) != nil {
		return handoff.Contents{}, false
	}

	m := handoff.Contents{
		State: r.State, Residue: r.Residue,
		Timers: r.Timers,
		Ext:    r.Ext,
		Piece:  r.Piece,
	}

	return m, true
}

// entries returns a state with all its container entries in one chunk, if each entry must be converted separately
// to keep its own residue. Otherwise it returns nil. It reports false if the entries do not fit a block.
func (e *BlockEncoder) entries(c *Content) (*part, bool) {
	if !c.HasContainers() {
		return nil, true
	}

	l := c.kind.Layout
	if c.Load() != nil || (l.Entries(c.State) > sampleEntries && c.isLarge()) {
		return nil, false
	}

	if !c.Divides(e.to) || !c.convertsEntries(e.to) {
		return nil, true
	}

	view := l.Root(c.State) // shares the entries, but not the tracking of changes
	l.Adopt(view, c.State)
	l.Follow(view, true)

	all, err := l.Take(view, math.MaxInt)
	if err != nil {
		return nil, false
	}

	w := e.codec.newChunkWriter(c.Addr, c.kind, e.to)

	chunks, err := w.encode(all, true, largeState)
	if err != nil || len(chunks) > 1 {
		return nil, false
	}

	return &part{root: l.Root(c.State), chunk: chunks[0]}, true
}

// reset empties the record of the previous member.
func (e *BlockEncoder) reset() *handoff.Record {
	handoff.FreePiece(e.buffer.record.Piece)
	e.buffer.record = handoff.Record{}

	return &e.buffer.record
}

// Close frees the encoder's memory.
func (e *BlockEncoder) Close() {
	e.reset()
	e.buffer.free()
}

// CheckBlock accepts the members of a block that this release can read, and converts them. The function wake
// returns how soon after its arrival a member must be unpacked, for example for a timer. The function decoded
// gets each member whose check has built its state, and may call [Content.Repack].
func (k *Kind) CheckBlock(a *handoff.Arrival, wake func(*handoff.Contents) time.Duration, decoded func(*Content)) {
	version := schema.Version(a.Block.Schema)
	if k.State.Check(version, a.Block.Fingerprint) != nil {
		return
	}

	b := buffers.Get().(*buffer)
	defer b.free()

	var (
		in      handoff.Contents
		built   Content
		residue schema.Residue
		ctx     = schema.Ctx{Residue: &residue}
	)

	a.Check(func(key string, member handoff.Contents) (handoff.Contents, bool) {
		in = member

		if k.HasContainers() || len(in.Piece) > 0 { // decode it now, because later deltas are merged into a decoded state
			in.Residue = slices.Clone(in.Residue)
			c := &Content{Addr: segue.Address{Kind: k.Name, Key: key}, kind: k, record: new(a.Block.Record(0, &in))}
			err := c.Load()
			decoded(c)

			return handoff.Contents{Value: c, Wake: wake(&in)}, err == nil
		}

		b.state = slices.Grow(b.state[:0], 2*len(in.State)) // a conversion rarely doubles the size
		ctx.Memory = b.state
		ctx.Process, residue = key, in.Residue
		encoded, value, err := k.State.Import(&ctx, in.State, version)

		if err == nil && value != nil {
			built = Content{Addr: segue.Address{Kind: k.Name, Key: key}, State: value, kind: k}
			decoded(&built)

			if built.State == nil {
				encoded, value = append(b.state[:0], built.encoded...), nil
			}
		}

		return handoff.Contents{State: encoded, Residue: residue, Value: value, Wake: wake(&in)}, err == nil
	})
}

// DecodeMember gives a new process the content of a member that [Kind.CheckBlock] has accepted.
func (c *Content) DecodeMember(m *handoff.Contents) {
	if loaded, ok := m.Value.(*Content); ok {
		c.State, c.encoded = loaded.State, loaded.encoded
		c.record = loaded.record
		c.large = loaded.large

		return
	}

	c.State, c.encoded = m.Value, string(m.State)
	c.retain(slices.Clone(m.Residue), nil, m.Ext)
}
