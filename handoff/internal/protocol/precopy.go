package protocol

import (
	"crypto/sha256"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
)

// A large process travels in chunks: while it serves, the host sends some of its
// entries after each freeze, until few are left for the cutover. Afterwards a record
// may have only what a turn changed. See docs/internals/handoff.md.

// Piece sends a chunk of a process. The process must not be frozen again before this call. If more is false, so
// few entries remain that the next freeze may be the cutover.
func (r *Replica) Piece(addr segue.Address, s segue.SessionID, chunk record.Sealed, more bool, out *Effects) {
	if p := r.procs[addr]; r.role == Flipping && r.session.ID == s && p != nil && p.mode == Local {
		r.source.copied += uint64(len(chunk.Bytes))
		if r.rewrites(p) {
			p.disk |= chained
			r.writePiece(addr, &chunk)
		}

		r.send(frame.Frame{Kind: frame.KindPiece, Process: addr, Record: chunk, More: more}, out)
	}
}

// pieceFromSource gives the host a chunk of a process that arrives.
func (r *Replica) pieceFromSource(f *frame.Frame, at Moment, out *Effects) {
	if r.quarantined[f.Process] {
		return
	}

	if len(f.IDs) > 0 {
		r.idsFromSource(f, at, out)

		return
	}

	insert(&r.target.chunks, f.Process, true)
	r.persistPiece(f)
	out.add(Effect{Kind: EffectPiece, Session: f.Session, Process: f.Process, Record: f.Record})
}

// Taken reports that the host has applied a chunk, or why the process cannot run here. A mirror
// whose host cannot keep a process stops confirming it, so that the owner ends the mirror.
func (r *Replica) Taken(addr segue.Address, failed string, out *Effects) {
	switch p := r.procs[addr]; {
	case p != nil && p.mode == Mirror && !r.target.chunks[addr] && failed != "":
		p.broken = failed
	case !r.target.chunks[addr]: // the process has arrived, or its copy was canceled
	case failed == "":
		r.send(frame.Frame{Kind: frame.KindCredit, Process: addr}, out)
	default:
		r.target.dropChunks(addr, out)
		r.send(frame.Frame{Kind: frame.KindNack, Process: addr, Detail: failed}, out)
	}
}

// dropChunks drops the received chunks of a process that will not be cut over after all.
func (t *target) dropChunks(addr segue.Address, out *Effects) {
	if t.chunks[addr] {
		delete(t.chunks, addr)
		out.add(Effect{Kind: EffectDrop, Process: addr})
	}
}

func (t *target) dropAllChunks(out *Effects) {
	t.ids = nil

	for addr := range t.chunks {
		t.dropChunks(addr, out)
	}
}

// merge applies a delta from another node to the local copy of the state.
func (r *Replica) merge(p *process, f *frame.Frame, out *Effects) {
	if p.stored != nil {
		out.add(Effect{Kind: EffectMerge, Process: p.addr, Record: *p.stored})
	}

	out.add(Effect{Kind: EffectMerge, Process: p.addr, Record: f.Record})

	p.stored, p.merged = nil, true
	p.flip = sha256.Sum256(f.Record.Bytes)
}

// A [record.IDLog], the log of a process's older request IDs, can hold megabytes. It is left out of the cutover's
// record, to keep the pause short. The source copies it in chunks while the process serves, and sends the
// remainder just ahead of the cutover frame, FLIP. From then on both ends extend their own logs, since every
// result and mirror update carries its request ID.

// precopyIDs sends the next chunk of the ID log of p. It reports false if the process should be frozen instead.
// The driver calls [Replica.Flip] again when flow control allows another chunk.
func (r *Replica) precopyIDs(p *process, out *Effects) bool {
	l := p.table.Log()
	if l == nil {
		return false
	}

	ids, more := l.NextPiece(r.session.ID)
	if ids == nil {
		return false
	}

	p.wantCutover = false

	out.add(Effect{Kind: EffectPieces, Process: p.addr})
	r.send(frame.Frame{Kind: frame.KindPiece, Process: p.addr, IDs: ids, More: more}, out)

	return true
}

// flushIDs sends the rest of the ID log of p with this node's current time, by which the target converts the log's
// timestamps to its own clock. The FLIP of p must follow.
func (r *Replica) flushIDs(p *process, at Moment, out *Effects) {
	if l := p.table.Log(); l != nil {
		r.send(frame.Frame{Kind: frame.KindPiece, Process: p.addr, IDs: l.LastPiece(r.session.ID, at.Now)}, out)
	}
}

// idsFromSource stores a chunk of an ID log until its process arrives.
func (r *Replica) idsFromSource(f *frame.Frame, at Moment, out *Effects) {
	if r.target.ids[f.Process] == nil {
		insert(&r.target.ids, f.Process, record.NewIDLog())
	}

	if err := r.target.ids[f.Process].Decode(f.IDs, at.Now); err != nil {
		r.send(frame.Frame{Kind: frame.KindNack, Process: f.Process, Detail: err.Error()}, out)

		return
	}

	r.send(frame.Frame{Kind: frame.KindCredit, Process: f.Process}, out)
}

// attachIDs adds the ID log that arrived ahead of a FLIP frame to that frame's reply table.
func (t *target) attachIDs(f *frame.Frame, now int64) {
	if l := t.ids[f.Process]; l != nil {
		l.Rebase(now)
		f.Table.SetLog(l, f.Ver)
		delete(t.ids, f.Process)
	}
}
