package protocol

import (
	"bytes"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
)

// Enumerable reports whether this node serves the shard and knows all its processes.
func (r *Replica) Enumerable(at Moment) bool {
	return (r.role == Owner || r.role == Opening || r.role == Flipping) && at.Lease && !r.admission.shut
}

// Inventory calls f for every process of an owner, including quarantined and lost ones. A process
// is not live if only its reply table remains. The result is false if processes may be missing.
func (r *Replica) Inventory(f func(addr segue.Address, live bool)) (complete bool) {
	r.Each(func(addr segue.Address, _ Mode, _ uint64) { f(addr, true) })
	r.EachApart(func(addr segue.Address) { f(addr, true) })

	for addr, p := range r.procs {
		if missing := p.lost || p.broken != ""; !p.exists && (missing || p.table.HasRequestIDs()) {
			f(addr, missing)
		}
	}

	return !r.lossy() && r.accounted()
}

// RequestIDs returns the entries of a process's reply table that belong to request IDs (idempotency keys), to be
// included in its backup record by [record.Record.Seal].
func (r *Replica) RequestIDs(addr segue.Address, now int64) []record.Entry {
	p := r.find(addr)
	if p == nil {
		return nil
	}

	return p.table.RequestIDs(now)
}

// Remembers reports whether a process has run the request with the given request ID.
func (r *Replica) Remembers(addr segue.Address, id record.ClientID) bool {
	p := r.find(addr)

	return p != nil && p.table.Remembers(id)
}

// AdoptIDs gives a process the request IDs from its backup, during the turn in which a restore makes the staged
// process live. The entries get the process's current version, because versions from the backed-up cluster mean
// nothing here.
func (r *Replica) AdoptIDs(addr segue.Address, t record.Table) {
	p := r.procs[addr]
	if p == nil || p.work != workTurn {
		return
	}

	if p.mode == Local && len(t.Entries()) > 0 {
		r.markDirty(p) // forces a snapshot, since a stored update omits the rest of the reply table
	}

	r.adoptIDs(p, t)
}

func (r *Replica) adoptIDs(p *process, t record.Table) {
	if l := t.Log(); l != nil && p.table.Log() == nil { // if p already has a log of evicted IDs, that one is newer
		p.table.SetLog(l, p.ver)
	}

	for _, e := range t.Entries() {
		e.Ver = p.ver
		p.table.Put(e, r.cfg.Limits(p.addr.Kind))
	}
}

// mayBringIDs reports whether a reply is that of a built-in turn, one that Segue itself runs. Only such a turn, as
// in a restore, can add the IDs of other requests to the reply table. The record made after the turn then carries
// them.
func mayBringIDs(reply *record.Reply) bool { return builtIn(reply.Body.Name) }

// adoptSentIDs adds request IDs to this node's copy of p. They come from the full record that the node running p
// sent after a built-in turn.
func (r *Replica) adoptSentIDs(p *process, sent *record.Sealed, now int64) {
	// Clone the bytes, because the decoded table may point into them and their buffer is recycled. A decoding
	// error is ignored here and reported when the record is used.
	if _, table, err := (record.Sealed{Bytes: bytes.Clone(sent.Bytes)}).Open(now); err == nil {
		r.adoptIDs(p, table)
	}
}
