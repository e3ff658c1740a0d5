package image

import (
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
)

// The functions of this file rearrange stored images. They decode no state, except to compact it.

// A flatChain is a stored process as its newest record and all chunks that precede it.
type flatChain struct {
	root   handoff.Record
	chunks [][]byte
	oldest schema.Version
}

func (x *Codec) flatten(c *handoff.Chain, ahead [][]byte) (f flatChain, err error) {
	for i, s := range c.Records {
		r, err := s.Record(x.Now())
		if err != nil {
			return f, err
		}

		attachZones(&r, nil)

		switch {
		case i > 0:
			r.Pieces = handoff.ChainPiece(f.root.Pieces, f.root.Piece)
			f.chunks = append(f.chunks, f.root.Piece)
		case len(r.Piece) > 0 && Packed(&r):
			f.chunks, err = entry[[][]byte](&r, extChunks)
		case len(r.Piece) > 0:
			f.chunks = slices.Clone(ahead)
		case len(c.Records) > 1:
			r.Pieces = segue.Digest{}
			r.Piece, err = wholeChunk(&r)
		}

		if err != nil {
			return f, err
		}

		f.root = r
		if v := schema.Version(r.Schema); i == 0 || v < f.oldest {
			f.oldest = v
		}
	}

	return f, nil
}

func (f *flatChain) seal() (handoff.Sealed, error) {
	delete(f.root.Ext, extUnread)

	if len(f.chunks) > 0 {
		if err := pack(&f.root, f.chunks); err != nil {
			return handoff.Sealed{}, err
		}
	}

	return f.root.Seal(nil, 0)
}

// Assemble returns one self-contained record for a chain and the chunks of its snapshot. It
// reports whether any part has an older schema version than this release writes.
func (x *Codec) Assemble(c *handoff.Chain, ahead [][]byte) (s handoff.Sealed, outdated bool, err error) {
	f, err := x.flatten(c, ahead)
	if err != nil {
		return s, false, err
	}

	k := x.Kinds[f.root.Kind]
	outdated = k != nil && f.root.Codec == handoff.CodecMsgpack && f.oldest < k.State.Head()

	if len(c.Records) == 1 && len(ahead) == 0 && !Unread(&f.root) {
		return c.Records[0], outdated, nil
	}

	s, err = f.seal()

	return s, outdated, err
}

// Compact is Assemble without the container entries that later deltas replaced.
func (x *Codec) Compact(addr segue.Address, c *handoff.Chain, ahead [][]byte) (handoff.Sealed, error) {
	f, err := x.flatten(c, ahead)
	if err != nil {
		return handoff.Sealed{}, err
	}

	if len(f.chunks) == 0 {
		return f.seal()
	}

	a := Assembler{codec: x, addr: addr, kind: x.Kinds[addr.Kind]}
	a.AddChunks(f.chunks...)

	switch {
	case a.err != nil:
		err = a.err
	case a.hash != f.root.Pieces:
		err = errChunks
	default:
		f.chunks, err = a.encode(a.kind.State.Head())
	}

	if err != nil {
		return handoff.Sealed{}, fmt.Errorf("compact %s: %w", addr, err)
	}

	f.root.Pieces = chainHash(f.chunks)

	return f.seal()
}

// CheckpointRecord returns the checkpoint image of a process that is held only as a record.
func (x *Codec) CheckpointRecord(s handoff.Sealed, table []handoff.Entry) (image Image, err error) {
	r, err := s.Record(x.Now())
	if err == nil {
		err = embed(&r, Checkpoint(), nil)
	}

	if err == nil {
		image.Root, err = r.Seal(table, x.Now())
	}

	return image, err
}

// Resume prepares a checkpoint image for the driver, which passes the chunks on before the record. If they are not
// in this release's schema version, it embeds them in the record, so that the record is complete if it must be
// parked.
func (x *Codec) Resume(addr segue.Address, image Image) handoff.Kept {
	kept, chunks := handoff.Kept{Process: addr, Record: image.Root}, slices.Clone(image.Chunks)
	if len(chunks) == 0 {
		return kept
	}

	root, err := image.Root.Amend(x.Now(), func(r *handoff.Record) error {
		if x.Kinds[addr.Kind].current(r) {
			attachZones(r, chunks)

			return nil
		}

		chunks = nil

		return pack(r, image.Chunks)
	})
	if err != nil { // pass the image on unchanged; decoding it later reports the damage
		root, chunks = image.Root, image.Chunks
	}

	kept.Record = root
	for _, b := range chunks {
		kept.Pieces = append(kept.Pieces, handoff.Sealed{Bytes: b})
	}

	return kept
}

// EditOutbox replaces the outbox of an [Opaque] record.
func (x *Codec) EditOutbox(record []byte, edit func([]handoff.Outgoing) ([]handoff.Outgoing, error)) ([]byte, error) {
	sealed, err := handoff.Sealed{Bytes: record}.Amend(x.Now(), func(r *handoff.Record) (err error) {
		attachZones(r, nil) // detached time zones are matched to values by order, which the edit may change

		r.Outbox, err = edit(slices.Clone(r.Outbox))

		return err
	})

	return sealed.Bytes, err
}

// Record returns the assembled process as one self-contained record. If the assembler has received only chunks,
// root must be the record that completes them. The assembler stays ready for further deltas.
func (a *Assembler) Record(root handoff.Sealed, ver uint64) (handoff.Sealed, error) {
	if a.err != nil {
		return handoff.Sealed{}, a.err
	}

	if a.root.Bytes != nil {
		root = a.root
	}

	r, err := root.Record(a.codec.Now())
	if err != nil {
		return handoff.Sealed{}, err
	}

	c, env, err := a.codec.decodeCopy(a.addr, r, new(*a))
	if err != nil {
		return handoff.Sealed{}, err
	}

	env.Ver = ver
	image, err := a.codec.Encode(c, Store(), env)

	return image.Root, err
}
