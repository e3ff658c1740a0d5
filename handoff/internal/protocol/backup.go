package protocol

import (
	"slices"

	"github.com/segue-cluster/segue"
)

// MessageBackup names the read that copies a process for a backup. The host carries it out, even
// for a record that it cannot decode. It is wire.
const MessageBackup = "$backup"

// ExtStaged is the entry of [Record].Ext that holds a restored process until the restore releases
// it. The record around it has no state. It is wire.
const ExtStaged = "staged"

// BacksUp reports whether b is a [MessageBackup]. A gateway cannot send one.
func (b *Body) BacksUp() bool { return b.Name == MessageBackup && b.Codec != CodecJSON }

// Enumerable reports whether this node serves the shard and knows all its processes.
func Enumerable(r *Replica, at Moment) bool {
	return (r.role == Owner || r.role == Opening || r.role == Flipping) && at.Lease && r.disk.loading == 0
}

// Inventory calls f for every process of an owner, including quarantined and lost ones. A process
// is not live if only its reply table remains. The result is false if processes may be missing.
func Inventory(r *Replica, f func(addr segue.Address, live bool)) (complete bool) {
	r.Each(func(addr segue.Address, _ Mode, _ uint64) { f(addr, true) })
	r.EachApart(func(addr segue.Address) { f(addr, true) })

	for addr, p := range r.procs {
		if missing := p.lost || p.broken != ""; !p.exists && (missing || p.table.once.clients > 0) {
			f(addr, missing)
		}
	}

	return !r.lossy()
}

// RequestIDs returns the entries of a process's opaque request IDs, for [Record.SealLarge].
func RequestIDs(r *Replica, addr segue.Address, now int64) []Entry {
	p := r.findUnpacked(addr)
	if p == nil {
		return nil
	}

	return slices.DeleteFunc(slices.Clone(p.table.withLog(now)), func(e Entry) bool { return !e.Client.Once() || e.expired(now) })
}

// Remembers reports whether a process has run the request with an opaque ID.
func Remembers(r *Replica, addr segue.Address, id ClientID) bool {
	p := r.findUnpacked(addr)

	return p != nil && (p.table.find(id) >= 0 || p.table.log != nil && p.table.log.find(&Request{Client: id}) != nil)
}

// AdoptIDs gives a process the request IDs of its restored record, during the turn that releases
// it. They take its present version, since those of the former cluster mean nothing here.
func AdoptIDs(r *Replica, addr segue.Address, t Table) {
	p := r.procs[addr]
	if p == nil || p.work != workTurn {
		return
	}

	if t.log != nil {
		t.log.ver, p.table.log = p.ver, t.log
	}

	if p.mode == Local && len(t.entries) > 0 {
		r.soil(p) // only a snapshot stores the table
	}

	for _, e := range t.entries {
		e.Ver = p.ver
		r.evicted(p, p.table.put(e, r.cfg.Limits(addr.Kind)))
	}
}
