package host

import (
	"fmt"
	"math"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/wire"
)

// While a process runs for a source, or has a mirror, the other end gets its state
// after every turn. It has the one before: of a state with containers it gets the
// ordinary fields, and the entries that the turn changed.

// changeOf returns the state of a process whose changes in the next turn are noted,
// nil if the other end gets it as a whole.
func (h *Host) changeOf(p *process, e *handoff.Effect, to handoff.Peer) any {
	if !e.Seal || !e.Exists || e.Ver == 0 || !numbered(e) || !h.divides(p, to) || p.kept && e.Mode == handoff.Exec {
		return nil
	}

	p.kind.layout.Follow(p.state, false)

	return p.state
}

// numbered reports whether a turn counts.
func numbered(e *handoff.Effect) bool { return e.Timer != "" || e.Request.N != 0 }

// sealTurn encodes a process after a turn, whose changes were noted if there is a
// state before.
func (h *Host) sealTurn(p *process, before any, e *handoff.Effect, to handoff.Peer) (handoff.Sealed, error) {
	if p.kept && e.Mode == handoff.Exec {
		sealed, _, err := h.sealAll(p, opaquePeer(), &handoff.Effect{Ver: e.Ver + 1})

		return sealed, err
	}

	if before == nil || p.state == nil {
		return h.seal(p, to, e.Ver+1, nil)
	}

	defer p.kind.layout.Unfollow(p.state)

	piece, err := p.kind.layout.Take(p.state, math.MaxInt)
	if err != nil {
		return handoff.Sealed{}, fmt.Errorf("%s: %w", p.addr, err)
	}

	return h.sealChange(p, piece, e, to)
}

// sealChange encodes the ordinary fields of a process and the entries that a turn changed.
func (h *Host) sealChange(p *process, piece section.Piece, e *handoff.Effect, to handoff.Peer) (handoff.Sealed, error) {
	limit := wire.MaxState
	if h.Legacy.Has(to) {
		limit = lastMost
	}

	pieces, err := h.encodeChunk(p, piece, to, false, limit)
	if err != nil {
		return handoff.Sealed{}, err
	}

	if len(pieces) > 1 {
		return handoff.Sealed{}, fmt.Errorf("%s: a turn changed %d entries, which exceeds the %d bytes that the other node accepts at once: %w",
			p.addr, piece.Entries, limit, segue.ErrTooLarge)
	}

	sealed, err := h.sealExtract(p, to, e.Ver+1, nil, &extract{state: p.kind.layout.Root(p.state), piece: pieces[0]})
	sealed.Base = e.Ver

	return sealed, err
}

// unfollow ends the notes on a process of which nobody else wants to know.
func (*Host) unfollow(p *process, to handoff.Peer) {
	if p.large == nil || p.large.in != nil || to != (handoff.Peer{}) {
		return
	}

	if p.large.out != nil && p.state != nil {
		p.kind.layout.Unfollow(p.state)
	}

	if p.large.out = nil; len(p.large.foreign) == 0 || p.state == nil {
		p.large = nil
	}
}

// reactivate makes a process run here again whose state is here, with what changed
// elsewhere.
func (h *Host) reactivate(p *process, e *handoff.Effect) handoff.Activated {
	res := handoff.Activated{Process: p.addr, Turn: e.Turn}

	if err := h.load(p); err != nil {
		res.Failed = err.Error()
	}

	h.noteParked(p)

	res.Exists = p.remains()

	h.notifyOutbox(p)

	return res
}
