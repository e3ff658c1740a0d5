package protocol

import (
	"cmp"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// With a shared store, the roster cuts passive processes over by name and version, and the target
// reads each at its first request. See docs/internals/passivation.md.

// movesPassive reports whether every passive process may move in s without its state. A mirror rules that out,
// because it needs the states in memory. So do timers, because only this node knows when to wake a passive process
// for them.
func (r *Replica) movesPassive(s view.Session) bool {
	if !r.shared() || s.Pair || s.Bake || r.Mirrored() || r.view.Unread || r.passive.timed {
		return false
	}

	for kind := range r.dir.passive {
		if !r.cfg.Storage.KeepsPassive(s.To, kind) {
			return false
		}
	}

	return !slices.ContainsFunc(r.sorted(), func(p *process) bool {
		return p.disk&passive != 0 && (p.stored != nil || !r.cfg.Storage.KeepsPassive(s.To, p.addr.Kind))
	})
}

// sendable reports whether session s can bring every process to its target.
func (r *Replica) sendable(s view.Session) bool { return r.inMemory() || r.movesPassive(s) }

// listPassive returns the passive processes for the roster, in the order of their addresses.
func (r *Replica) listPassive() (list []frame.Passive) {
	add := func(addr segue.Address, ver uint64, table bool) {
		list = append(list, frame.Passive{Process: addr, Ver: ver, Remembers: table, Messages: table && r.passive.messages})
	}

	for addr, e := range r.dir.passive.All() {
		add(addr, e.ver, r.needsTable(addr, e))
	}

	for _, p := range r.sorted() {
		if p.disk&passive != 0 {
			add(p.addr, p.ver, p.disk&remembers != 0)
		}
	}

	slices.SortFunc(list, func(a, b frame.Passive) int {
		return cmp.Or(cmp.Compare(a.Process.Kind, b.Process.Kind), cmp.Compare(a.Process.Key, b.Process.Key))
	})

	return list
}

// delegatePassive forwards the requests that wait for the passive processes of the roster.
func (r *Replica) delegatePassive(out *Effects) {
	r.source.rostered = true

	for _, p := range r.sorted() {
		if p.disk&passive != 0 {
			p.cutOverPassive()
			r.forwardQueued(p, out)
		}
	}
}

// cutOverPassive notes that the roster has cut p over. The target does not acknowledge that.
func (p *process) cutOverPassive() {
	p.mode = Delegated
	p.active = true
	p.counts = true
	p.turn, p.work = 0, workNone // a pending fetch is obsolete
}

// passiveFromSource takes over the passive processes of a roster.
func (r *Replica) passiveFromSource(list []frame.Passive, at Moment) {
	r.passive.now = at.Now - r.outage

	for _, e := range list {
		p := process{addr: e.Process, ver: e.Ver, disk: chained}
		if e.Remembers {
			p.disk |= remembers
		}

		r.census.Add(p.addr)
		r.keepPassive(&p)
		r.passive.messages = r.passive.messages || e.Messages
		r.target.came.Processes++
	}
}

// dropPassive forgets the passive processes of a new owner that is about to load its shard.
func (r *Replica) dropPassive(out *Effects) {
	for addr := range r.dir.passive.All() {
		r.census.Remove(addr)
	}

	r.dir.Clear(formPassive)

	for _, p := range r.sorted() {
		if p.disk&passive != 0 {
			p.refuseQueued(segue.ErrRetry, "the shard is being read from the store", out)
			r.delist(p.addr)
		}
	}
}
