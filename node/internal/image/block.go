package image

import (
	"slices"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
)

// A BlockEncoder encodes processes as members of a block, which have only a state and its residue.
type BlockEncoder struct {
	Version schema.Version

	codec  *Codec
	buffer *buffer
}

// NewBlockEncoder returns an encoder for processes of one kind. It must be closed.
func (x *Codec) NewBlockEncoder(k *Kind, to Audience) BlockEncoder {
	return BlockEncoder{Version: to.Version(k.State), codec: x, buffer: buffers.Get().(*buffer)}
}

// Encode returns a member that is valid until the next call. It reports false if the process has
// more than a member can hold, or cannot be encoded.
func (e *BlockEncoder) Encode(c *Content) (handoff.Contents, bool) {
	if !c.Is(Live) || c.large != nil || len(c.Outbox())+len(c.Notes()) > 0 {
		return handoff.Contents{}, false
	}

	s, r := c.kind.State, &e.buffer.record
	if e.Version != s.Head() && c.Load() != nil {
		return handoff.Contents{}, false
	}

	r.Residue = c.residue()
	if len(r.Residue) > 0 {
		r.Residue = e.codec.TrimResidue(s, r.Residue)
	}

	err := e.buffer.encodeState(c, s, e.Version, nil)

	return handoff.Contents{State: e.buffer.state, Residue: r.Residue}, err == nil
}

// Close frees the encoder's memory.
func (e *BlockEncoder) Close() { e.buffer.free() }

// CheckBlock accepts the members of a block that this release can read, and converts them.
func (k *Kind) CheckBlock(a *handoff.Arrival) {
	version := schema.Version(a.Block.Schema)
	if k.State.Check(version, a.Block.Fingerprint) != nil {
		return
	}

	var (
		residue schema.Residue
		ctx     = schema.Ctx{Residue: &residue}
	)

	a.Check(func(key string, in handoff.Contents) (handoff.Contents, bool) {
		ctx.Process, residue = key, in.Residue
		encoded, value, err := k.State.Import(&ctx, in.State, version)

		return handoff.Contents{State: encoded, Residue: residue, Value: value}, err == nil
	})
}

// DecodeMember gives a new process the content of a member that [Kind.CheckBlock] has accepted.
func (c *Content) DecodeMember(m handoff.Contents) {
	c.State, c.encoded = m.Value, string(m.State)
	c.retain(slices.Clone(m.Residue), nil, nil)
}
