package protocol

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
)

// ApplyPatch replaces the patch in a target's result or a mirror update by the whole record, so that the rest of
// the protocol and the store never see patches. It must precede [Replica.Frame]. After an error the caller must
// close the stream: this node has missed a write, and must not acknowledge later ones.
func (r *Replica) ApplyPatch(f *frame.Frame) (err error) {
	if !f.Record.IsPatch() {
		return nil
	}

	patch := f.Record
	f.Record = record.Sealed{}

	if base, needed := r.patchBase(f); needed {
		f.Record, err = patch.Apply(base)
	}

	return err
}

// patchBase returns the newest record of a frame's process, and whether the frame would replace it.
func (r *Replica) patchBase(f *frame.Frame) (_ record.Sealed, needed bool) {
	mirrored := f.Kind == frame.KindMirror
	if (mirrored && !r.follows(f.Session)) || (!mirrored && f.Session != r.session.ID) {
		return record.Sealed{}, false
	}

	p := r.find(f.Process)
	if p == nil {
		return record.Sealed{}, mirrored
	}

	return p.newest(), p.replacedBy(f.Ver)
}

// linkOf returns the session on whose stream the outcome of a turn of p is sent, if there is one. While that
// session stays the same, the receiver gets every version of p in order and from no other sender, so each can be a
// patch on the previous one.
func (r *Replica) linkOf(p *process) segue.SessionID {
	if p.mode == Local && r.Mirrored() {
		return r.mirror.link
	}

	return r.session.ID
}

// replacedBy reports whether p runs elsewhere, and a version is newer than its copy here.
func (p *process) replacedBy(ver uint64) bool {
	return (p.mode == Delegated || p.mode == Mirror) && ver > p.ver
}
