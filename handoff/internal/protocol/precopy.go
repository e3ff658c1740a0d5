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

// pieces ends a freeze from which the host took a piece. The process serves on.
func (r *Replica) pieces(p *process, at Moment, out *Effects) {
	out.add(Effect{Kind: EffectPieces, Process: p.addr})
	r.start(p, at, out)
}

// Piece sends a piece of a process. The next freeze must start afterwards, and may end in the
// cutover unless there is more.
func (r *Replica) Piece(addr segue.Address, s segue.SessionID, piece record.Sealed, more bool, out *Effects) {
	if p := r.procs[addr]; r.role == Flipping && r.session.ID == s && p != nil && p.mode == Local {
		r.copied += uint64(len(piece.Bytes))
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

	if r.arriving == nil {
		r.arriving = map[segue.Address]bool{}
	}

	r.arriving[f.Process] = true
	r.persistPiece(f)
	out.add(Effect{Kind: EffectPiece, Session: f.Session, Process: f.Process, Record: f.Record})
}

// Taken reports that the host has applied a piece, or why the process cannot run here. A mirror
// whose host cannot keep a process stops confirming it, so that the owner ends the mirror.
func (r *Replica) Taken(addr segue.Address, failed string, out *Effects) {
	switch p := r.procs[addr]; {
	case p != nil && p.mode == Mirror && !r.arriving[addr] && failed != "":
		p.broken = failed
	case !r.arriving[addr]: // it has come, or does not come any more
	case failed == "":
		r.send(frame.Frame{Kind: frame.KindCredit, Process: addr}, out)
	default:
		r.dropPieces(addr, out)
		r.send(frame.Frame{Kind: frame.KindNack, Process: addr, Detail: failed}, out)
	}
}

// dropPieces drops the pieces of a process that does not come.
func (r *Replica) dropPieces(addr segue.Address, out *Effects) {
	if r.arriving[addr] {
		delete(r.arriving, addr)
		out.add(Effect{Kind: EffectDrop, Process: addr})
	}
}

func (r *Replica) dropAllPieces(out *Effects) {
	r.ids.arriving = nil

	for addr := range r.arriving {
		r.dropPieces(addr, out)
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
