package protocol

import (
	"time"

	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
)

// An [record.IDLog] can hold megabytes, so it is not part of the record for which a process
// pauses. The source copies it in PIECE frames while the process serves, and sends the
// remainder just ahead of FLIP. From then on both ends extend their own logs from the
// request ID that RES and MIR carry anyway.

// precopyIDs sends the next piece of the ID log of p. It reports false if the process
// should be frozen instead. The session calls Flip again as its window allows.
func (r *Replica) precopyIDs(p *process, out *Effects) bool {
	l := p.table.Log()
	if l == nil || !r.source.takesIDs {
		return false
	}

	ids, more := l.NextPiece(r.session.ID)
	if ids == nil {
		return false
	}

	p.wantFlip = false

	out.add(Effect{Kind: EffectPieces, Process: p.addr})
	r.send(frame.Frame{Kind: frame.KindPiece, Process: p.addr, IDs: ids, More: more}, out)

	return true
}

// flushIDs sends the rest of the ID log of p, and the clock reading that dates all of it.
// The FLIP of p must follow.
func (r *Replica) flushIDs(p *process, at Moment, out *Effects) {
	switch l := p.table.Log(); {
	case l == nil:
	case r.source.takesIDs:
		r.send(frame.Frame{Kind: frame.KindPiece, Process: p.addr, IDs: l.LastPiece(r.session.ID, at.Now)}, out)
	case l.Len() > 0:
		r.evicted(p, record.IDEviction{IDs: l.Len(), Window: time.Duration(at.Now - l.Newest()), OldPeer: true})
	}
}

// idsFromSource stores a piece of an ID log until its process arrives.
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

// attachIDs adds the log that preceded a FLIP to its table.
func (t *target) attachIDs(f *frame.Frame, now int64) {
	if l := t.ids[f.Process]; l != nil {
		l.Rebase(now)
		(*record.ReplyCache)(&f.Table).SetLog(l, f.Ver)
		delete(t.ids, f.Process)
	}
}

func (r *Replica) evicted(p *process, e record.IDEviction) {
	if e.IDs > 0 && r.cfg.Evicted != nil {
		e.Process = p.addr
		r.cfg.Evicted(e)
	}
}

// SetIDLogSupport records whether the target of the current session accepts ID logs.
func SetIDLogSupport(r *Replica, supported bool) { r.source.takesIDs = supported }
