package host

import (
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
)

// store encodes the outcome of a turn for the store, unless the mirror's record serves. The
// record has this release's schema, whatever the target of an open session can read.
func (u *update) store(res *handoff.Ran) {
	h, p, e := u.h, u.p, u.e
	if !e.Store || e.Mode != handoff.Local || res.Record.Bytes != nil && (!e.Whole || res.Record.Base == 0) {
		return
	}

	var err error

	switch {
	case res.Record.Bytes != nil: // the mirror may take over, and must be able to read it
		res.Stored, err = h.sealPacked(p, u.to, e.Ver+1)
	case p.kind == nil || p.kind.layout == nil:
		res.Stored, err = h.seal(p, handoff.Peer{}, e.Ver+1, nil)
	case u.changes != nil && p.state != nil && !e.Whole:
		res.Stored, err = u.seal(handoff.Peer{})
	default:
		res.Stored, _, err = h.sealAll(p, opaquePeer(), &handoff.Effect{Ver: e.Ver + 1})
	}

	if err != nil {
		h.log.Error("failed to encode a durable process; its calls fail until a turn repairs its state", "process", p.addr.String(), "err", err)
		res.Stored, res.Unstored = handoff.Sealed{}, err.Error()
	}
}

// sealPacked encodes a process as one record in the version of a peer.
func (h *Host) sealPacked(p *process, to handoff.Peer, ver uint64) (handoff.Sealed, error) {
	sealed, pieces, err := h.sealAll(p, to, &handoff.Effect{Ver: ver})
	if err != nil || len(pieces) == 0 {
		return sealed, err
	}

	return sealed.Amend(h.now(), func(r *handoff.Record) error { return pack(r, pieces) })
}

// Downgrades reports whether a peer has an older schema version of a kind.
func (h *Host) Downgrades(peer handoff.Peer, kind string) bool {
	plan := h.planOf(peer, kind)

	return plan.Wire != 0 && plan.Wire < plan.LocalHead
}

// Inherits reports whether records of a kind that a peer stored have this release's schema.
func (h *Host) Inherits(peer handoff.Peer, kind string) bool {
	plan := h.planOf(peer, kind)

	return h.Kinds[kind] == nil || plan.LocalHead == plan.PeerHead
}

// A flatChain is a stored process as its newest record and all pieces that precede it.
type flatChain struct {
	root   handoff.Record
	pieces [][]byte
	oldest uint32 // schema version
}

// flatten needs no schema, so a release that cannot read a process still passes it on whole.
func (h *Host) flatten(c *handoff.Chain, ahead [][]byte) (f flatChain, err error) {
	if f.root, err = c.Records[0].Record(h.now()); err != nil {
		return f, err
	}

	attachZones(&f.root, nil)
	f.oldest = f.root.Schema

	if len(f.root.Piece) > 0 {
		f.pieces = slices.Clone(ahead)
		err = unpack(&f.root, extPieces, &f.pieces)
	} else if len(c.Records) > 1 {
		f.root.Pieces = segue.Digest{}
		f.root.Piece, err = wholeChunk(&f.root)
	}

	for i := 1; i < len(c.Records) && err == nil; i++ {
		hash := handoff.ChainPiece(f.root.Pieces, f.root.Piece)
		f.pieces = append(f.pieces, f.root.Piece)

		f.root, err = c.Records[i].Record(h.now())
		attachZones(&f.root, nil)
		f.root.Pieces, f.oldest = hash, min(f.oldest, f.root.Schema)
	}

	return f, err
}

func (f *flatChain) seal() (handoff.Sealed, error) {
	delete(f.root.Ext, extUnread)

	if len(f.pieces) > 0 {
		if err := pack(&f.root, f.pieces); err != nil {
			return handoff.Sealed{}, err
		}
	}

	return f.root.SealLarge(nil, 0)
}

// Assemble returns one self-contained record for a chain and the pieces of its snapshot. It
// reports whether any part has an older schema version than this release writes.
func (h *Host) Assemble(c *handoff.Chain, ahead [][]byte) (s handoff.Sealed, outdated bool, err error) {
	f, err := h.flatten(c, ahead)
	if err != nil {
		return s, false, err
	}

	if k := h.Kinds[f.root.Kind]; k != nil && f.root.Codec == handoff.CodecMsgpack {
		outdated = schema.Version(f.oldest) < k.State.Head()
	}

	if _, unread := f.root.Ext[extUnread]; len(c.Records) == 1 && len(ahead) == 0 && !unread {
		return c.Records[0], outdated, nil
	}

	s, err = f.seal()

	return s, outdated, err
}

// Compact is Assemble without the container entries that later deltas replaced. It works on a
// copy, so the process keeps serving.
func (h *Host) Compact(addr segue.Address, c *handoff.Chain, ahead [][]byte) (handoff.Sealed, error) {
	f, err := h.flatten(c, ahead)
	if err != nil {
		return handoff.Sealed{}, err
	}

	if len(f.pieces) > 0 {
		if err := h.mergePieces(&process{addr: addr, kind: h.Kinds[addr.Kind]}, &f); err != nil {
			return handoff.Sealed{}, fmt.Errorf("compact %s: %w", addr, err)
		}
	}

	return f.seal()
}

func (h *Host) mergePieces(p *process, f *flatChain) (err error) {
	in := &inbound{}
	h.mergeAhead(p, in, f.pieces...)

	switch {
	case in.err != nil:
		return in.err
	case in.hash != f.root.Pieces:
		return errChunks
	}

	f.pieces, err = h.encodeMerged(p, in, p.kind.State.Head())
	f.root.Pieces = chainPieces(f.pieces)

	return err
}

// restoreFromStore gives a process back the state that was stored before its turn.
func (h *Host) restoreFromStore(p *process, ver uint64) error {
	record, err := h.Stored(p.addr, ver)
	if err != nil {
		return err
	}

	p.large = nil

	return h.putBack(p, handoff.Sealed{Bytes: record})
}
