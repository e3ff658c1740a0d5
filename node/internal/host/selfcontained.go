package host

import (
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
)

// compactEntries is the number of merged container entries that are encoded at a time.
const compactEntries = 4096

// keepWhole packs the entries that arrived for p into its record, which this release cannot
// read. The record alone is only the last delta, and must not be stored or passed on.
func (h *Host) keepWhole(p *process) error {
	in := p.large.in
	if in.incomplete {
		return in.err
	}

	var (
		pieces [][]byte
		err    error
	)

	if in.state != nil {
		// The release that wrote the record must be able to read all of it.
		pieces, err = h.encodeMerged(p, in, schema.Version(p.record.Schema))
		if err != nil {
			pieces, err = h.encodeMerged(p, in, p.kind.State.Head())
		}

		if err != nil {
			return err
		}
	}

	pieces = append(pieces, in.unmerged...)

	if err := pack(p.record, pieces); err != nil {
		return fmt.Errorf("%s: %w", p.addr, err)
	}

	p.record.Pieces, p.large = chainPieces(pieces), nil

	return nil
}

// encodeMerged encodes the entries that were merged for a process as pieces in a version.
func (h *Host) encodeMerged(of *process, in *inbound, v schema.Version) (pieces [][]byte, err error) {
	p := &process{addr: of.addr, kind: of.kind, state: in.state, large: &large{foreign: in.foreign}}

	p.kind.layout.Follow(p.state, true)
	defer p.kind.layout.Unfollow(p.state)

	for more := true; more; {
		piece, err := p.kind.layout.Take(p.state, compactEntries)
		if err != nil {
			return nil, err
		}

		chunks, err := h.encodeChunkAs(p, piece, handoff.Peer{}, v, len(pieces) == 0, lastMost)
		if err != nil {
			return nil, err
		}

		pieces, more = append(pieces, chunks...), piece.Entries == compactEntries
	}

	foreign, err := h.encodeForeign(p, handoff.Peer{}, v)

	return append(pieces, foreign...), err
}

func chainPieces(pieces [][]byte) (hash segue.Digest) {
	for _, b := range pieces {
		hash = handoff.ChainPiece(hash, b)
	}

	return hash
}
