package protocol

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// Destination returns the node to which an owned shard should move or, if pair is set, be mirrored. It returns the
// zero Peer if no session is due.
func (r *Replica) Destination() (to view.Peer, pair bool) {
	v := &r.view

	switch {
	case r.role != Owner, r.admission.shut, !r.disk.movable(), len(r.losses.unrecorded) > 0:
	case v.Assigned != (view.Peer{}) && v.Assigned != r.cfg.Self && !v.Held:
		return v.Assigned, false
	case v.AssignedMirror != (view.Peer{}) && v.AssignedMirror != r.cfg.Self && v.MirrorSession == 0:
		return v.AssignedMirror, true
	default:
		return r.nextMirror(), true
	}

	return view.Peer{}, false
}

// Role returns the node's role for the shard.
func (r *Replica) Role() Role { return r.role }

// View returns the local log's view of the shard.
func (r *Replica) View() view.View { return r.view }

// Session returns the session that the replica takes part in, or took part in
// last.
func (r *Replica) Session() view.Session { return r.session }

// Count returns the number of existing processes that the replica holds, in any mode.
func (r *Replica) Count() int {
	n := r.dir.Len() + len(r.procs)

	for _, p := range r.index.vacant {
		if !p.present() {
			n--
		}
	}

	return n
}

// Each calls f for every process that the node holds, in no order.
func (r *Replica) Each(f func(addr segue.Address, mode Mode, ver uint64)) {
	for addr, e := range r.dir.All(allForms) {
		f(addr, r.role.mode(), e.ver)
	}

	for addr, p := range r.procs {
		if p.present() {
			f(addr, p.mode, p.ver)
		}
	}
}

// EachApart calls f for every quarantined process of the shard.
func (r *Replica) EachApart(f func(addr segue.Address)) {
	for addr := range r.quarantined {
		f(addr)
	}
}

// Works reports whether the host has work in progress for a process.
func (r *Replica) Works(addr segue.Address) bool {
	p := r.procs[addr]

	return p != nil && p.turn != 0
}

// Last returns the version and newest record of a process that runs on another node. The record has no bytes if
// nothing has changed since the process ran here. It reports false if there is no copy, or if deltas were merged
// into the host's copy, so that no single record has the state.
func (r *Replica) Last(addr segue.Address) (s record.Sealed, ok bool) {
	p := r.procs[addr]
	if p == nil || (p.mode != Mirror && p.mode != Delegated) || p.merged {
		return s, false
	}

	s = p.newest()
	s.Ver = p.ver

	return s, true
}

// Runs reports whether turns of a process are run by this node: as its owner, or for the
// source of a session.
func (r *Replica) Runs(addr segue.Address) bool {
	if p := r.procs[addr]; p != nil {
		return p.mode == Local || p.mode == Exec
	}

	_, inactive := r.dir.Get(addr)

	return inactive && r.role.mode() != Mirror
}

// Version returns the version of a process, which counts its writing turns, or 0 if the replica does not know it.
// It reports false if another node owns it.
func (r *Replica) Version(addr segue.Address) (ver uint64, ok bool) {
	if p := r.procs[addr]; p != nil {
		return p.ver, r.Owns()
	}

	e, _ := r.dir.Get(addr)

	return e.ver, r.Owns()
}

// InSync reports whether the owner's mirror is complete and reachable.
func (r *Replica) InSync() bool { return r.mirror.inSync() }

// ReplacementEpoch returns the epoch in which the unlogged pairing began.
func (r *Replica) ReplacementEpoch() segue.Epoch { return r.replacement.epoch }

// Forwards reports whether a former owner still passes requests on.
func (r *Replica) Forwards() bool {
	return r.role == Forwarding || (r.role == Mirroring && r.linked && !r.closed)
}

// ForwardedBytes returns the size of the forwarded requests that await an answer.
func (r *Replica) ForwardedBytes() int { return r.forwarded }

// BorrowView is [Replica.View] without a copy. The result is read-only and changes with the next event.
func (r *Replica) BorrowView() *view.View { return &r.view }

// Knows reports whether the replica has any record of a process, including a quarantined one
// that the host keeps with its home shard.
func (r *Replica) Knows(addr segue.Address) bool {
	_, inactive := r.dir.Get(addr)

	return inactive || r.quarantined[addr] || r.target.chunks[addr] || r.procs[addr] != nil
}
