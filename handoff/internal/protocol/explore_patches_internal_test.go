package protocol

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
)

// With patches, a host remembers the last record that it made of a process, whatever becomes of
// that process, and builds the next one on it if the link is the same and the versions are adjacent.

// A sentBase is that record.
type sentBase struct {
	link   segue.SessionID
	record record.Sealed
}

// patch turns the record after a turn into a patch.
func (w *world) patch(x int, e *Effect, res *Ran) {
	if !w.plan.patches || !e.Seal || e.Request.N == 0 {
		return
	}

	whole, b := res.Record, w.chunks[x].bases[e.Process]
	w.chunks[x].bases[e.Process] = sentBase{e.Link, whole}

	if whole.Bytes == nil || e.Ver == 0 {
		return
	}

	if (b.link != e.Link && !w.breaks("a patch builds on a record of the same link")) || b.record.Ver != e.Ver {
		b = sentBase{}
	}

	res.Record, res.Stored = whole.PatchOn(b.record.Bytes), whole
}

// receive is the driver's handling of a frame. Only a passivated copy may lack the base of a patch.
func (w *world) receive(x, stream int, r *Replica, f *frame.Frame, at Moment, out *Effects) (known bool) {
	if err := r.ApplyPatch(f); err == nil || w.breaks("a patch that does not apply ends its stream") {
		return r.Frame(f, at, out)
	}

	if !w.plan.passivates {
		w.fail("I12: %s lacks the base of a patch", nodeName(x))
	}

	w.stream[stream] = link{broken: true, saw: w.stream[stream].saw}

	return true
}

func (e *encoder) bases(x int, addr segue.Address) {
	b := e.w.chunks[x].bases[addr]
	e.num(int(b.link))
	e.sealed(b.record)
}
