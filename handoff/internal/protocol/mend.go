package protocol

import (
	"cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// The journal replaces a damaged stored record from memory or from the other copy. This file has what it needs of the
// replica. See docs/internals/durability.md#damage.

// A Held describes a replica's copy of a process. It is valid while the shard is locked.
type Held struct {
	Known bool // the replica has the process, perhaps only as ended or lost
	Ver   uint64
	// Twin is the node with the shard's other copy: the owner, the mirror, or a former mirror that may have kept it.
	Twin view.Peer

	Passive bool
	Fetch   uint64 // the Turn of its pending [Fetch], or 0

	// Stateless is set if the store only records that the process exists, because it is volatile or lost.
	Stateless bool
	// Encodable is set if the host has an intact state and is not using it. Record and Table are then as in [Replica.Keep].
	Encodable bool
	Record    record.Sealed
	Table     []record.Entry
}

// trackTwin remembers an owner's last mirror. A copy that is behind still has each process that was not written since.
func (r *Replica) trackTwin(former *view.View) {
	if v := &r.view; v.Owner != former.Owner || (v.MirrorSession != former.MirrorSession && v.MirrorSession != 0) {
		r.disk.twin = v.Mirror
	}
}

// Holding describes the replica's copy of a process.
func (r *Replica) Holding(addr segue.Address, now int64) Held {
	twin := r.view.Owner
	if r.Owns() {
		twin = cmp.Or(r.view.Mirror, r.disk.twin)
	}

	if e, ok := r.dir.passive.Get(addr); ok {
		return Held{Known: true, Ver: e.ver, Twin: twin, Passive: true}
	}

	p := r.find(addr)
	if p == nil || p.mode == None || (p.disk&onDisk == 0 && !p.exists) {
		return Held{}
	}

	h := Held{Known: true, Ver: p.ver, Twin: twin, Passive: p.disk&passive != 0, Stateless: p.lost || r.durability(p) == Volatile}
	if p.work == workFetch {
		h.Fetch = p.turn
	}

	if p.exists && !h.Passive && p.turn == 0 && !p.pinned(pinFault) {
		h.Encodable = true
		h.Record, h.Table = p.newest(), p.table.WithLog(now)
	}

	return h
}

// EachPassive calls f for each passive process, with the version that the store has at least.
func (r *Replica) EachPassive(f func(addr segue.Address, ver uint64)) {
	for addr, e := range r.dir.All(formPassive) {
		f(addr, e.ver)
	}

	for addr, p := range r.procs {
		if p.disk&passive != 0 {
			f(addr, 0) // its last updates may still be queued
		}
	}
}

// Mend has an owner deal with a process whose stored record is damaged. It stores a process in memory again, and reports
// whether it has begun to. It fetches a passive one, which reports the loss unless the journal finds another copy.
func (r *Replica) Mend(addr segue.Address, at Moment, out *Effects) (saves bool) {
	if r.role != Owner || r.disk.loading != 0 {
		return false
	}

	switch p := r.find(addr); {
	case p == nil, p.disk&dirty != 0, p.broken != "":
	case p.disk&passive != 0:
		r.fetch(p)
	default:
		r.markDirty(p)
		r.start(p, at, out)

		return true
	}

	return false
}

// Remark writes again what the store has of a shard besides its processes. It reports false if the replica cannot tell
// yet which processes the store must have.
func (r *Replica) Remark() bool {
	if r.role == Idle || r.role == Forwarding || r.disk.loading != 0 || (r.role.target() && !r.target.upToDate) {
		return false
	}

	r.disk.covered = summary{}

	for _, p := range r.sorted() {
		if p.lost && p.disk&onDisk != 0 {
			r.persistExistence(p)
		}
	}

	if r.disk.lag != lagNone {
		r.write(Write{Op: WriteUnsynced})
	}

	if r.disk.complete {
		r.write(Write{Op: WriteComplete})
	} else {
		r.write(Write{Op: WriteIncomplete})
	}

	return true
}

// verifyCopy starts to check the stored copy of a mirror that a swap is about to make the owner. No node may have read that
// copy since it was written, and the commit deletes the other one.
func (r *Replica) verifyCopy() {
	if r.role == Ready && r.target.upToDate && !r.shared() && r.cfg.Storage.Verify != nil && r.Entries() > 0 {
		r.target.verifying = true
		r.cfg.Storage.Verify(r.cfg.Shard, r.session.ID)
	}
}

// Verified reports the outcome of [Storage].Verify: why the stored copy is unusable, or "" if it is intact.
func (r *Replica) Verified(id segue.SessionID, fault string, out *Effects) {
	switch {
	case id != r.session.ID || !r.target.verifying:
	case fault == "":
		r.target.verifying = false
		r.echo(out)
	case !r.target.claimed:
		out.add(Effect{Kind: EffectAbort, Session: id, Detail: "the target declined the shard: " + fault})
	}
}
