package protocol

import (
	"bytes"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
)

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
		if missing := p.lost || p.broken != ""; !p.exists && (missing || p.table.HasRequestIDs()) {
			f(addr, missing)
		}
	}

	return !r.lossy()
}

// RequestIDs returns the entries of a process's opaque request IDs, for [record.Record.SealLarge].
func RequestIDs(r *Replica, addr segue.Address, now int64) []record.Entry {
	p := r.find(addr)
	if p == nil {
		return nil
	}

	return p.table.RequestIDs(now)
}

// Remembers reports whether a process has run the request with an opaque ID.
func Remembers(r *Replica, addr segue.Address, id record.ClientID) bool {
	p := r.find(addr)

	return p != nil && p.table.Remembers(id)
}

// AdoptIDs gives a process the request IDs of its restored record, during the turn that releases
// it. They take its present version, since those of the former cluster mean nothing here.
func AdoptIDs(r *Replica, addr segue.Address, t record.Table) {
	p := r.procs[addr]
	if p == nil || p.work != workTurn {
		return
	}

	if p.mode == Local && len(t.Entries()) > 0 {
		r.markDirty(p) // only a snapshot stores the table
	}

	r.adoptIDs(p, t)
}

func (r *Replica) adoptIDs(p *process, t record.Table) {
	if l := (*record.ReplyCache)(&t).Log(); l != nil && p.table.Log() == nil { // an existing log has the newer IDs
		p.table.SetLog(l, p.ver)
	}

	for _, e := range t.Entries() {
		e.Ver = p.ver
		r.evicted(p, p.table.Put(e, r.cfg.Limits(p.addr.Kind)))
	}
}

// mayBringIDs reports whether a reply is that of a built-in turn. Only such a turn adds request IDs
// other than its own, which its record then carries.
func mayBringIDs(reply *record.Reply) bool { return builtIn(reply.Body.Name) }

// adoptSentIDs gives the copy of a process the request IDs in the whole record of a built-in turn.
func (r *Replica) adoptSentIDs(p *process, sent *record.Sealed, now int64) {
	// The table may refer to the bytes, which are recycled. A damaged record is reported when it is used.
	if _, table, err := (record.Sealed{Bytes: bytes.Clone(sent.Bytes)}).Open(now); err == nil {
		r.adoptIDs(p, table)
	}
}
