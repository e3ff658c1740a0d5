package protocol

import (
	"crypto/sha256"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
)

// A large process travels in pieces: while it serves, the host sends some of its
// entries after each freeze, until few are left for the flip. Afterwards a record
// may have only what a turn changed. See docs/internals/handoff.md.

// Piece sends a piece of a process. The next freeze must start afterwards, and may end in the
// cutover unless there is more.
func (r *Replica) Piece(addr segue.Address, s segue.SessionID, piece record.Sealed, more bool, out *Effects) {
	if p := r.procs[addr]; r.role == Flipping && r.session.ID == s && p != nil && p.mode == Local {
		r.source.copied += uint64(len(piece.Bytes))
		r.rewritePiece(p, &piece)
		r.send(frame.Frame{Kind: frame.KindPiece, Process: addr, Record: piece, More: more}, out)
	}
}

// pieceFromSource gives the host a piece of a process that arrives.
func (r *Replica) pieceFromSource(f *frame.Frame, at Moment, out *Effects) {
	if r.quarantined[f.Process] {
		return
	}

	if len(f.IDs) > 0 {
		r.idsFromSource(f, at, out)

		return
	}

	insert(&r.target.pieces, f.Process, true)
	r.persistPiece(f)
	out.add(Effect{Kind: EffectPiece, Session: f.Session, Process: f.Process, Record: f.Record})
}

// Taken reports that the host has applied a piece, or why the process cannot run here. A mirror
// whose host cannot keep a process stops confirming it, so that the owner ends the mirror.
func (r *Replica) Taken(addr segue.Address, failed string, out *Effects) {
	switch p := r.procs[addr]; {
	case p != nil && p.mode == Mirror && !r.target.pieces[addr] && failed != "":
		p.broken = failed
	case !r.target.pieces[addr]: // it has come, or does not come any more
	case failed == "":
		r.send(frame.Frame{Kind: frame.KindCredit, Process: addr}, out)
	default:
		r.target.dropPieces(addr, out)
		r.send(frame.Frame{Kind: frame.KindNack, Process: addr, Detail: failed}, out)
	}
}

// dropPieces drops the pieces of a process that does not come.
func (t *target) dropPieces(addr segue.Address, out *Effects) {
	if t.pieces[addr] {
		delete(t.pieces, addr)
		out.add(Effect{Kind: EffectDrop, Process: addr})
	}
}

func (t *target) dropAllPieces(out *Effects) {
	t.ids = nil

	for addr := range t.pieces {
		t.dropPieces(addr, out)
	}
}

// merge stores what a turn changed elsewhere over the state that is here.
func (r *Replica) merge(p *process, f *frame.Frame, out *Effects) {
	if p.stored != nil {
		out.add(Effect{Kind: EffectMerge, Process: p.addr, Record: *p.stored})
	}

	out.add(Effect{Kind: EffectMerge, Process: p.addr, Record: f.Record})

	p.stored, p.merged = nil, true
	p.flip = sha256.Sum256(f.Record.Bytes)
}
