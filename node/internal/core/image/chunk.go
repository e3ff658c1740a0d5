package image

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/wire"
)

// A wireChunk is the wire format of a [section.Piece].
type wireChunk struct {
	First       bool              `msgpack:"f"` // discard all earlier entries
	Schema      uint32            `msgpack:"s"`
	Fingerprint [8]byte           `msgpack:"p"`
	State       []byte            `msgpack:"d"` // a state with only some entries
	Gone        map[string][]byte `msgpack:"g"` // keys of deleted entries, by container
	Alone       []wireEntry       `msgpack:"e,omitempty"`
	// Whole means that State and Residue are those of a record that had no chunks. They are wrapped as a chunk so
	// that later deltas can be merged into them.
	Whole   bool   `msgpack:"w,omitempty"`
	Residue []byte `msgpack:"r,omitempty"`
}

// A wireEntry is the wire format of one entry with its residue.
type wireEntry struct {
	ID []byte `msgpack:"i"` // see entryID
	// State is an encoded state with only this entry, or with none if the schema version lacks its container. If
	// State has no bytes, all entries whose ID begins with ID are deleted.
	State   []byte `msgpack:"d"`
	Residue []byte `msgpack:"r"`
}

// chunkHeader is the usual size of a chunk without its entries, in bytes.
const chunkHeader = 64

// wholeChunk returns the state of a record without chunks as a chunk on which deltas can build.
func wholeChunk(r *handoff.Record) ([]byte, error) {
	return wire.AppendState(nil, &wireChunk{
		First: true, Whole: true, Schema: r.Schema, Fingerprint: r.Fingerprint, State: r.State, Residue: r.Residue,
	})
}

// entryID names an entry for releases that lack its container, by that container's oldest name.
func (k *Kind) entryID(container string, key []byte) []byte {
	for v := k.State.Oldest; v <= k.State.Head(); v++ {
		if name := k.State.Container(container, v); name != "" {
			container = name

			break
		}
	}

	return append([]byte(container+"\x00"), key...)
}

// A chunkWriter encodes the entries of one process for one audience.
type chunkWriter struct {
	codec   *Codec
	addr    segue.Address
	kind    *Kind
	to      Audience
	version schema.Version
}

func (x *Codec) newChunkWriter(addr segue.Address, k *Kind, to Audience) chunkWriter {
	return chunkWriter{codec: x, addr: addr, kind: k, to: to, version: to.Version(k.State)}
}

// encode returns a [section.Piece] as one chunk, or as several if it exceeds limit bytes.
func (w *chunkWriter) encode(piece section.Piece, first bool, limit int) ([][]byte, error) {
	b := buffers.Get().(*buffer)
	defer b.free()

	chunk := wireChunk{First: first}
	err := w.fill(&chunk, piece, b)

	size := len(chunk.State)
	for i := range chunk.Alone {
		size += len(chunk.Alone[i].State) + len(chunk.Alone[i].Residue)
	}

	if err == nil && (size <= limit || piece.Entries <= 1) {
		encoded, err := w.seal(&chunk, wire.Grow(handoff.PieceMemory(), size+chunkHeader))

		return [][]byte{encoded}, err
	}

	e, invalid := errors.AsType[*schema.Error](err)
	if piece.Entries <= 1 || (invalid && e.Class != schema.ClassLimit && wire.ClassOf(err) != wire.TooLarge) {
		return nil, w.failed(err)
	}

	left, right, err := w.kind.Layout.Split(piece)
	if err != nil {
		return nil, w.failed(err)
	}

	head, err := w.encode(left, first, limit)
	if err != nil {
		return nil, err
	}

	tail, err := w.encode(right, false, limit)

	return append(head, tail...), err
}

func (w *chunkWriter) failed(err error) error {
	return fmt.Errorf("encode entries of %s: %w", w.addr, err)
}

// seal appends a chunk to memory.
func (w *chunkWriter) seal(chunk *wireChunk, memory []byte) ([]byte, error) {
	chunk.Schema, chunk.Fingerprint = uint32(w.version), w.kind.State.FingerprintOf(w.version)

	b, err := wire.AppendState(memory, chunk)
	if err != nil {
		return nil, w.failed(err)
	}

	return b, nil
}

// fill adds the entries of a piece to a chunk, in the memory of b: together if the version can
// hold them, otherwise each with its residue.
func (w *chunkWriter) fill(chunk *wireChunk, piece section.Piece, b *buffer) (err error) {
	encoder := w.kind.State
	w.addDeleted(chunk, piece.Gone)

	if !w.kind.Layout.Lefts(piece) {
		var residue schema.Residue

		ctx := schema.Ctx{Process: w.addr.Key, Share: schema.Entries, Residue: &residue, Memory: b.state}
		chunk.State, err = encoder.EncodeAs(&ctx, piece.State, w.version)
		b.state = chunk.State

		if err != nil || len(residue) == 0 {
			return err
		}
	}

	chunk.State, err = w.emptyState()
	if err != nil {
		return err
	}

	x := w.codec
	k := w.kind
	key := w.addr.Key
	version := w.version // capturing w would move it to the heap

	return k.Layout.Each(piece, func(e *section.Entry) error {
		residue := schema.Residue(e.Left)
		if len(residue) > 0 {
			residue = x.TrimResidue(k.State, residue)
		}

		state, err := encoder.EncodeAs(&schema.Ctx{Process: key, Share: schema.Entries, Residue: &residue}, e.State, version)
		chunk.Alone = append(chunk.Alone, wireEntry{ID: k.entryID(e.Container, e.Key), State: state, Residue: residue})

		return err
	})
}

func (w *chunkWriter) emptyState() ([]byte, error) {
	return w.kind.State.EncodeAs(&schema.Ctx{Share: schema.Entries}, w.kind.State.New(), w.version)
}

// addDeleted adds the keys of deleted entries. Those of a container that the version lacks are
// listed one by one.
func (w *chunkWriter) addDeleted(chunk *wireChunk, deleted map[string][]byte) {
	for container, keys := range deleted {
		if name := w.kind.State.Container(container, w.version); name != "" {
			chunk.Gone = with(chunk.Gone, name, keys)

			continue
		}

		keys, all := bytes.CutPrefix(keys, []byte(section.All))
		if all {
			chunk.Alone = append(chunk.Alone, wireEntry{ID: w.kind.entryID(container, nil)})
		}

		list, err := wire.SplitList(keys)
		if err != nil {
			continue // there are no further keys
		}

		for _, key := range list {
			chunk.Alone = append(chunk.Alone, wireEntry{ID: w.kind.entryID(container, key)})
		}
	}
}

// encodeForeign returns the entries that this release cannot read as chunks.
func (w *chunkWriter) encodeForeign(foreign map[string][]byte) (chunks [][]byte, err error) {
	empty, err := w.emptyState()
	if err != nil {
		return nil, w.failed(err)
	}

	for ids := range slices.Chunk(slices.Sorted(maps.Keys(foreign)), sampleEntries) {
		chunk := wireChunk{State: empty}

		for _, id := range ids {
			if residue := w.codec.TrimResidue(w.kind.State, foreign[id]); len(residue) > 0 {
				chunk.Alone = append(chunk.Alone, wireEntry{ID: []byte(id), State: empty, Residue: residue})
			}
		}

		b, err := w.seal(&chunk, nil)
		if err != nil {
			return nil, err
		}

		chunks = append(chunks, b)
	}

	return chunks, nil
}
