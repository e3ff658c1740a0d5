package protocol

import (
	"maps"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/byaddress"
)

// compactSet keeps the versions of the processes of an owner that exist and of which
// nothing else has to be known: nobody asks for them, and their last replies are
// forgotten. Most processes of a node are like that most of the time, and their
// entries would take several times the memory.
//
// Only owners without a session and without a mirror let processes rest. Whoever looks for one with
// find, and every step to another role, gives it its entry back.
type compactSet = byaddress.Map[uint64]

// resting reports whether the version is all that has to be known of p.
func (p *process) resting() bool {
	return p.mode == Local && p.exists && p.idle() && len(p.table.Entries()) == 0 && p.work == workNone && p.running == nil &&
		!p.wantFlip && !p.active && !p.paired && !p.merged && !p.lost && !p.accepted && !p.nacked && p.broken == "" && p.stored == nil &&
		p.lingering == 0 && p.disk&^onDisk == 0
}

// find returns the entry of a process, nil if it is not known here.
func (r *Replica) find(addr segue.Address) *process {
	if p := r.findUnpacked(addr); p != nil {
		return p
	}

	ver, ok := r.compacted.Get(addr)
	if !ok {
		return r.findPassive(addr)
	}

	r.compacted.Delete(addr)

	return r.expand(addr, ver)
}

func (r *Replica) expand(addr segue.Address, ver uint64) *process {
	p := &process{addr: addr, mode: Local, ver: ver, exists: true, disk: onDisk}
	r.put(p)

	return p
}

// expandAll ends the rest of all.
func (r *Replica) expandAll() {
	for addr, ver := range r.compacted.All() {
		r.expand(addr, ver)
	}

	r.compacted = nil
	r.unpackAll()
}

// Sweep evicts expired replies and the process data that only they needed. The host calls it
// periodically.
func (r *Replica) Sweep(now int64) {
	r.unpackSparse()

	before, outboxes := len(r.procs), r.outboxes()
	r.remembersMessages = false

	for addr, p := range r.procs {
		if p.work == workFreeze { // the host is reading its table
			continue
		}

		p.table.Expire(now, record.ProofFor(outboxes, addr))
		r.remembersMessages = r.remembersMessages || p.table.HasMessages()
		r.collect(p)
		r.refetch(p)

		if r.role == Owner && !r.mirrored() && p.resting() {
			if r.compacted == nil {
				r.compacted = compactSet{}
			}

			r.compacted.Set(addr, p.ver)
			r.remove(addr)
		}
	}

	if len(r.procs) < before/2 {
		r.shrink()
	}
}

// shrink frees the memory that a map keeps of deleted entries.
func (r *Replica) shrink() { r.procs = maps.Collect(maps.All(r.procs)) }

// Knows reports whether the replica has any record of a process, including a quarantined one
// that the host keeps with its home shard.
func (r *Replica) Knows(addr segue.Address) bool {
	_, rests := r.compacted.Get(addr)
	_, stored := r.passive.entries.Get(addr)
	_, packed := r.packed.Get(addr)

	return rests || stored || packed || r.quarantined[addr] || r.arriving[addr] || r.procs[addr] != nil
}
