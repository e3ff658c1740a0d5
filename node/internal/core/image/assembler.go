package image

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/wire"
)

// maxUnmerged is the size of one process's unmerged chunks at which a mirror gives up its shard.
const maxUnmerged = 64 << 20

var (
	errChunks = errors.New("the received chunks differ from those that were sent")
	errNoBase = errors.New("its record has only the entries that one turn changed, and the others are missing")
)

// An Assembler merges the chunks and deltas of one process, in the order of their arrival. It does not touch the
// [Content], so another goroutine may feed it until [Content.Load] is called.
type Assembler struct {
	codec *Codec
	addr  segue.Address
	kind  *Kind

	state   any               // has the merged entries; nil if there are none yet
	foreign map[string][]byte // entries of containers that this release does not have
	root    handoff.Sealed    // the newest record that was added
	hash    segue.Digest      // hash of the chunks so far
	base    *handoff.Record   // the parked record on which the next delta builds, if any
	err     error

	// After an error, the failed chunk and all later ones are kept unchanged, for a release that can read them.
	// Together with the field state they hold all entries, unless incomplete is set.
	unmerged      [][]byte
	unmergedBytes int
	incomplete    bool
}

// Assembler returns the assembler of a process, and starts one on its current state if it has none.
func (x *Codec) Assembler(c *Content) *Assembler {
	if !c.Assembling() {
		c.Attach(&Assembler{codec: x, addr: c.Addr, kind: c.kind, state: c.State, foreign: maps.Clone(c.foreign()), base: c.Undecoded()})
	}

	return c.large.in
}

// Attach makes the next Load take its entries from a, unless that is nil.
func (c *Content) Attach(a *Assembler) {
	if a != nil {
		c.large = &large{in: a}
	}
}

// Assembling reports whether the process has an assembler.
func (c *Content) Assembling() bool { return c.large != nil && c.large.in != nil }

// Root returns the newest record that was added. It has no bytes if there was none.
func (a *Assembler) Root() handoff.Sealed { return a.root }

// Err returns why the state cannot be assembled by this release.
func (a *Assembler) Err() error { return a.err }

// Failed reports whether the process cannot even be kept for another release.
func (a *Assembler) Failed() bool { return a.incomplete || a.unmergedBytes > maxUnmerged }

// AddChunks merges chunks that precede a record. It retains none of their memory.
func (a *Assembler) AddChunks(chunks ...[]byte) {
	for _, b := range chunks {
		a.merge(b, false)
		a.hash = handoff.ChainPiece(a.hash, b)
	}
}

// AddRecord merges a delta, or replaces all entries by those of a whole record.
func (a *Assembler) AddRecord(s handoff.Sealed) {
	if a.base != nil {
		a.addRecord(a.base)
	}

	a.root, a.base = s, nil

	r, err := s.Record(a.codec.Now())
	if err != nil {
		a.reject(err)

		return
	}

	a.addRecord(&r)
}

func (a *Assembler) addRecord(r *handoff.Record) {
	if len(r.Piece) == 0 {
		whole, err := wholeChunk(r)
		if err != nil {
			a.reject(err)

			return
		}

		a.merge(whole, false)

		return
	}

	a.addPacked(r)

	if r.Pieces != (segue.Digest{}) && r.Pieces != a.hash {
		a.reject(errChunks)
	}

	a.merge(r.Piece, true)
}

func (a *Assembler) addPacked(r *handoff.Record) {
	chunks, err := entry[[][]byte](r, extChunks)
	if err != nil {
		a.reject(err)
	}

	a.AddChunks(chunks...)
}

// merge applies one chunk. With needsBase, as for a record's own chunk, earlier entries must exist unless the
// chunk is marked as the first.
func (a *Assembler) merge(b []byte, needsBase bool) {
	var w wireChunk

	switch err := wire.UnmarshalShared(b, &w, wire.TransferLimits()); {
	case err != nil:
		a.reject(fmt.Errorf("decode chunk: %w", err))
	case w.First:
		*a = Assembler{codec: a.codec, addr: a.addr, kind: a.kind, root: a.root}
	case needsBase && a.state == nil && a.err == nil:
		a.reject(errNoBase)
	}

	if a.err == nil {
		a.err = Isolate(func() error { return a.decodeChunk(&w) })
	}

	if a.err == nil || a.incomplete {
		return
	}

	if w.First {
		a.state = nil
	}

	a.unmerged = append(a.unmerged, bytes.Clone(b))
	a.unmergedBytes += len(b)
}

// reject records that a part of the state is missing.
func (a *Assembler) reject(err error) {
	a.err = err
	a.unmerged = nil
	a.unmergedBytes = 0
	a.incomplete = true
}

func (a *Assembler) decodeChunk(w *wireChunk) error {
	if !a.kind.HasContainers() {
		return fmt.Errorf("received a chunk of %s, but its state has no containers in this release: %w", a.addr, segue.ErrUnsupported)
	}

	s := a.kind.State
	l := a.kind.Layout
	v := schema.Version(w.Schema)
	if err := s.Check(v, w.Fingerprint); err != nil {
		return err
	}

	ctx := schema.Ctx{Process: a.addr.Key, Share: schema.Entries}
	if w.Whole {
		ctx.Share, ctx.Residue = schema.Ordinary, new(schema.Residue(w.Residue))
	}

	state, err := s.DecodeFrom(&ctx, w.State, v)
	if err != nil {
		return err
	}

	if a.state == nil {
		a.state = s.New()
	}

	gone := map[string][]byte{}

	for _, name := range l.Names() {
		if keys := w.Gone[s.Container(name, v)]; len(keys) > 0 {
			gone[name] = keys
		}
	}

	err = l.Merge(a.state, section.Piece{State: state, Gone: gone})
	for i := 0; err == nil && i < len(w.Alone); i++ {
		err = a.decodeEntry(&w.Alone[i], v)
	}

	return err
}

// decodeEntry merges one entry with its residue.
func (a *Assembler) decodeEntry(e *wireEntry, v schema.Version) error {
	if len(e.State) == 0 {
		maps.DeleteFunc(a.foreign, func(id string, _ []byte) bool { return strings.HasPrefix(id, string(e.ID)) })

		return nil
	}

	residue := schema.Residue(e.Residue)

	state, err := a.kind.State.DecodeFrom(&schema.Ctx{Process: a.addr.Key, Share: schema.Entries, Residue: &residue}, e.State, v)
	if err != nil {
		return err
	}

	residue = bytes.Clone(residue)

	if a.kind.Layout.Leave(state, residue) {
		return a.kind.Layout.Merge(a.state, section.Piece{State: state})
	}

	if a.foreign == nil {
		a.foreign = map[string][]byte{}
	}

	a.foreign[string(e.ID)] = residue

	return nil
}

// finish moves the entries into the decoded state of r, and validates the result.
func (a *Assembler) finish(state any, r *handoff.Record) error {
	if a.root.Bytes == nil { // r did not pass through AddRecord, so its own chunk is not merged yet
		if a.hash != r.Pieces {
			a.reject(errChunks)
		}

		a.merge(r.Piece, true)
	}

	if a.err != nil {
		return a.err
	}

	a.kind.Layout.Adopt(state, a.state)

	if _, unchecked := r.Ext[extSample]; unchecked {
		return nil
	}

	if err := schema.Rebuild(a.kind.State, state); err != nil {
		return err
	}

	return a.kind.State.Valid(state)
}

// packInto embeds all entries, merged or not, in r. A record that this release cannot read thus becomes
// self-contained, and can be parked.
func (a *Assembler) packInto(r *handoff.Record) (err error) {
	if a.incomplete {
		return a.err
	}

	var chunks [][]byte

	if a.state != nil {
		chunks, err = a.encode(schema.Version(r.Schema)) // the release that wrote r must be able to read them
		if err != nil {
			chunks, err = a.encode(a.kind.State.Head())
		}

		if err != nil {
			return err
		}
	}

	chunks = append(chunks, a.unmerged...)
	r.Pieces = chainHash(chunks)

	return pack(r, chunks)
}

// encode returns the merged entries as chunks in a version.
func (a *Assembler) encode(v schema.Version) ([][]byte, error) {
	defer a.kind.Layout.Unfollow(a.state)

	w := chunkWriter{codec: a.codec, addr: a.addr, kind: a.kind, to: Local(), version: v}
	chunks, _, err := newCopy(w, a.state, a.foreign).writeAll()

	return chunks, err
}

func chainHash(chunks [][]byte) (hash segue.Digest) {
	for _, b := range chunks {
		hash = handoff.ChainPiece(hash, b)
	}

	return hash
}
