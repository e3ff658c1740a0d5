package protocol

import (
	"time"

	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/byaddress"
)

// SweepInterval is the time between two calls of [Replica.Sweep].
const SweepInterval = 30 * time.Second

// Sweep evicts expired replies. If a process needed its entry only for those replies, the entry is reduced to a
// version number, or removed if the process has ended. The host calls Sweep every [SweepInterval].
func (r *Replica) Sweep(now int64) {
	r.unpackDue(now)
	r.unpackSparse()

	before, outboxes := len(r.procs), r.outboxes()
	r.remembersMessages = false

	for addr, p := range r.procs {
		if p.work == workFreeze { // the host is reading p's reply table
			continue
		}

		proof := record.ProofFor(outboxes, addr)
		proof.Ended = !p.exists

		p.table.Expire(now, proof)
		r.remembersMessages = r.remembersMessages || p.table.HasMessages()
		r.collect(p)
		r.refetch(p)

		if r.role == Owner && !r.Mirrored() && !p.pinned(compactionPins) {
			if r.dir.compacted == nil {
				r.dir.compacted = byaddress.Map[uint64]{}
			}

			r.dir.compacted.Set(addr, p.ver)
			r.remove(addr)
		}
	}

	if len(r.procs) < before/2 {
		r.shrink()
	}
}

// unpackDue unpacks the processes in received blocks whose timers are due soon, so that the host can arm them.
func (r *Replica) unpackDue(now int64) {
	if !r.dir.wakes {
		return
	}

	r.dir.wakes = false

	for addr, ref := range byaddress.All(r.dir.packed) {
		if ref.due(now) {
			r.find(addr)
		} else if ref.wake() > 0 {
			r.dir.wakes = true
		}
	}
}

// entryBytes is roughly the memory that the entries of an unpacked process take.
const entryBytes = 200

// unpackSparse frees the blocks that consist mostly of unpacked members and old replies, by
// unpacking their remaining members.
func (r *Replica) unpackSparse() {
	if !r.dir.repacked {
		return
	}

	needed := map[*packedBlock]int{}

	for ref := range byaddress.Values(r.dir.packed) {
		m := ref.member()
		needed[ref.block] += len(m.State) + len(m.Residue) + len(m.Extras) + entryBytes
	}

	for addr, ref := range byaddress.All(r.dir.packed) {
		if b := ref.block; 2*needed[b] < len(b.data)+entryBytes*len(b.members) {
			r.find(addr)
		}
	}

	r.dir.repacked = false

	if r.dir.packed.Len() == 0 {
		r.dir.packed = nil
	}
}

// outboxes returns the host's knowledge of which messages between processes may still be resent. If cfg.Outboxes
// is nil, none can be.
func (r *Replica) outboxes() *record.Outboxes {
	if r.cfg.Outboxes == nil {
		return &record.Outboxes{At: record.ProvesAll}
	}

	return r.cfg.Outboxes()
}

// AwaitsOutboxes reports whether reply tables may still hold IDs of messages between processes. Those expire only
// when a newer [record.Outboxes] proves that their senders cannot resend them.
func (r *Replica) AwaitsOutboxes() bool {
	return r.remembersMessages || (r.passive.messages && r.Passive() > 0)
}

// HoldsOutboxes reports whether this node alone runs the processes of a shard, and its store has
// what they acknowledge. Its host then knows every message that the shard can resend.
func (r *Replica) HoldsOutboxes(at Moment) bool {
	if p := r.procs[r.disk.apart]; p != nil && p.work == workLoad {
		return false
	}

	return r.serves(at) && at.Fault == "" && r.disk.loading == 0 && (r.role == Owner || r.role == Opening || r.pairing())
}
