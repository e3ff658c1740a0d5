package host

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/codec"
)

// wireChunk is a [section.Piece] as it travels. It is wire.
type wireChunk struct {
	First       bool              `msgpack:"f"` // what came before is void
	Schema      uint32            `msgpack:"s"` // version of the state
	Fingerprint [8]byte           `msgpack:"p"` // of its shape
	State       []byte            `msgpack:"d"` // a state with only some entries
	Gone        map[string][]byte `msgpack:"g"` // keys of entries that are no more, by container
	Alone       []wireEntry       `msgpack:"e,omitempty"`
	// Whole marks the state of a stored snapshot, with its Residue, on which deltas build.
	Whole   bool   `msgpack:"w,omitempty"`
	Residue []byte `msgpack:"r,omitempty"`
}

// chunkHeader is what a piece takes beside its entries, in bytes, if it has nothing
// special.
const chunkHeader = 64

// A wireEntry is one entry with what its version cannot hold. It is wire.
type wireEntry struct {
	ID      []byte `msgpack:"i"` // see entryID
	State   []byte `msgpack:"d"` // with this entry alone, if the version has its container; empty: it, or all that begin so, are no more
	Residue []byte `msgpack:"r"`
}

// entryID names an entry for releases that do not have its container, by the oldest
// name of that.
func entryID(s *codec.Schema, container string, key []byte) []byte {
	for v := s.Oldest; v <= s.Head(); v++ {
		if name := s.Container(container, v); name != "" {
			container = name

			break
		}
	}

	return append([]byte(container+"\x00"), key...)
}

// encodeChunk encodes a piece for a peer, as several if it has more than most bytes.
func (h *Host) encodeChunk(p *process, piece section.Piece, to handoff.Peer, first bool, most int) ([][]byte, error) {
	return h.encodeChunkAs(p, piece, to, h.wireVersion(to, p.kind.State), first, most)
}

// encodeChunkAs is encodeChunk in a given version.
func (h *Host) encodeChunkAs(p *process, piece section.Piece, to handoff.Peer, v schema.Version, first bool, most int) ([][]byte, error) {
	m := encodeBuffers.Get().(*encodeBuffer)
	defer m.free()

	w, err := h.chunkAs(p, piece, h.Legacy.encoder(p.kind, to), v, m)
	size := len(w.State)

	for i := range w.Alone {
		size += len(w.Alone[i].State) + len(w.Alone[i].Residue)
	}

	if err == nil && size <= most || piece.Entries <= 1 {
		if err != nil {
			return nil, fmt.Errorf("an entry of %s: %w", p.addr, err)
		}

		w.First, w.Schema, w.Fingerprint = first, uint32(v), p.kind.State.FingerprintOf(v)

		h.adaptChunk(to, &w)

		b, err := wire.AppendState(wire.Grow(handoff.PieceMemory(), size+chunkHeader), &w)
		if err != nil {
			return nil, fmt.Errorf("a chunk of %s: %w", p.addr, err)
		}

		return [][]byte{b}, h.Legacy.CheckSize(p.addr, b, to)
	}

	if e, ok := errors.AsType[*schema.Error](err); ok && e.Class != schema.ClassLimit && wire.ClassOf(err) != wire.TooLarge {
		return nil, fmt.Errorf("a chunk of %s: %w", p.addr, err)
	}

	a, b, err := p.kind.layout.Split(piece)
	if err != nil {
		return nil, fmt.Errorf("a chunk of %s: %w", p.addr, err)
	}

	one, err := h.encodeChunkAs(p, a, to, v, first, most)
	if err != nil {
		return nil, err
	}

	two, err := h.encodeChunkAs(p, b, to, v, false, most)

	return append(one, two...), err
}

// chunkAs encodes the entries of a piece in a version, in the memory of an encodeBuffer:
// together if it can hold them, else each with what it cannot.
func (h *Host) chunkAs(p *process, piece section.Piece, enc schema.Mover, v schema.Version, m *encodeBuffer) (w wireChunk, err error) {
	s, l := p.kind.State, p.kind.layout
	w.gone(s, piece.Gone, v)

	if !l.Lefts(piece) {
		var residue schema.Residue

		w.State, err = enc.EncodeAs(&schema.Ctx{Process: p.addr.Key, Share: schema.Entries, Residue: &residue, Memory: m.state}, piece.State, v)
		m.state = w.State

		if err != nil || len(residue) == 0 {
			return w, err
		}
	}

	if w.State, err = s.EncodeAs(&schema.Ctx{Share: schema.Entries}, s.New(), v); err != nil {
		return w, err
	}

	err = l.Each(piece, func(e *section.Entry) error {
		residue := schema.Residue(e.Left)
		if len(residue) > 0 {
			residue = h.TrimResidue(p.kind.State, residue)
		}

		b, err := enc.EncodeAs(&schema.Ctx{Process: p.addr.Key, Share: schema.Entries, Residue: &residue}, e.State, v)
		w.Alone = append(w.Alone, wireEntry{ID: entryID(s, e.Container, e.Key), State: b, Residue: residue})

		return err
	})

	return w, err
}

// gone notes which entries are no more, by the names of a version. Of a container
// that it does not have, each is named by itself.
func (w *wireChunk) gone(s *codec.Schema, gone map[string][]byte, v schema.Version) {
	for container, keys := range gone {
		if name := s.Container(container, v); name != "" {
			if w.Gone == nil {
				w.Gone = map[string][]byte{}
			}

			w.Gone[name] = keys

			continue
		}

		keys, all := bytes.CutPrefix(keys, []byte(section.All))
		if all {
			w.Alone = append(w.Alone, wireEntry{ID: entryID(s, container, nil)})
		}

		list, err := wire.SplitList(keys)
		if err != nil {
			continue // there are no others
		}

		for _, key := range list {
			w.Alone = append(w.Alone, wireEntry{ID: entryID(s, container, key)})
		}
	}
}

// decodeChunk puts a piece over the entries that are there. Nothing refers to it
// afterwards.
func (h *Host) decodeChunk(p *process, in *inbound, w *wireChunk) error {
	if p.kind == nil || p.kind.layout == nil {
		return fmt.Errorf("received a chunk of %s, but its state has no containers in this release: %w", p.addr, segue.ErrUnsupported)
	}

	s, l, v := p.kind.State, p.kind.layout, schema.Version(w.Schema)
	if err := s.Check(v, w.Fingerprint); err != nil {
		return err
	}

	ctx := schema.Ctx{Process: p.addr.Key, Share: schema.Entries}
	if w.Whole {
		ctx.Share, ctx.Residue = schema.Ordinary, new(schema.Residue(w.Residue))
	}

	state, err := s.DecodeFrom(&ctx, w.State, v)
	if err != nil {
		return err
	}

	if in.state == nil {
		in.state = s.New()
	}

	gone := map[string][]byte{}

	for _, name := range l.Names() {
		if keys := w.Gone[s.Container(name, v)]; len(keys) > 0 {
			gone[name] = keys
		}
	}

	if err := l.Merge(in.state, section.Piece{State: state, Gone: gone}); err != nil {
		return err
	}

	for i := range w.Alone {
		if err := h.decodeAlone(p, in, &w.Alone[i], v); err != nil {
			return err
		}
	}

	return nil
}

// decodeAlone takes an entry in, with what this release cannot read of it.
func (h *Host) decodeAlone(p *process, in *inbound, e *wireEntry, v schema.Version) error {
	if len(e.State) == 0 {
		maps.DeleteFunc(in.foreign, func(id string, _ []byte) bool { return strings.HasPrefix(id, string(e.ID)) })

		return nil
	}

	residue := schema.Residue(e.Residue)

	state, err := p.kind.State.DecodeFrom(&schema.Ctx{Process: p.addr.Key, Share: schema.Entries, Residue: &residue}, e.State, v)
	if err != nil {
		return err
	}

	residue = bytes.Clone(residue) // it stays

	if p.kind.layout.Leave(state, residue) {
		return p.kind.layout.Merge(in.state, section.Piece{State: state})
	}

	if in.foreign == nil {
		in.foreign = map[string][]byte{}
	}

	in.foreign[string(e.ID)] = residue

	return nil
}

// encodeForeign encodes the entries of a process that this release cannot read, as
// they came.
func (h *Host) encodeForeign(p *process, to handoff.Peer, v schema.Version) ([][]byte, error) {
	s := p.kind.State

	none, err := s.EncodeAs(&schema.Ctx{Share: schema.Entries}, s.New(), v)
	if err != nil {
		return nil, fmt.Errorf("a chunk of %s: %w", p.addr, err)
	}

	var list [][]byte

	for ids := range slices.Chunk(slices.Sorted(maps.Keys(p.foreign())), sampled) {
		w := wireChunk{Schema: uint32(v), Fingerprint: s.FingerprintOf(v), State: none}

		for _, id := range ids {
			if residue := h.TrimResidue(p.kind.State, p.foreign()[id]); len(residue) > 0 {
				w.Alone = append(w.Alone, wireEntry{ID: []byte(id), State: none, Residue: residue})
			}
		}

		h.adaptChunk(to, &w)

		b, err := wire.AppendState(nil, &w)
		if err == nil {
			err = h.Legacy.CheckSize(p.addr, b, to)
		}

		if err != nil {
			return nil, fmt.Errorf("a chunk of %s: %w", p.addr, err)
		}

		list = append(list, b)
	}

	return list, nil
}
