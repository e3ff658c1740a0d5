package protocol

import (
	"iter"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
)

// An entryIndex counts entries and finds running turns without a scan. Lease renewals, metrics and
// health checks need both, under the lock that calls take.
type entryIndex struct {
	kinds  []kindCount
	vacant map[segue.Address]*process // includes every entry for which [process.present] is false
	turns  []indexedTurn              // includes every running turn, once
}

type kindCount struct {
	kind    string
	entries int
}

type indexedTurn struct {
	p    *process
	turn uint64
}

func (t indexedTurn) ended() bool { return t.p.turn != t.turn || t.p.work != workTurn }

// present reports whether the entry stands for an existing process on this node.
func (p *process) present() bool { return p.exists && p.mode != None }

// add indexes an entry. The argument grown is 1 if the entry is new, and 0 if it replaced another.
func (x *entryIndex) add(p *process, grown int) {
	x.count(p.addr.Kind, grown)
	x.classify(p)

	if p.work == workTurn && !slices.Contains(x.turns, indexedTurn{p, p.turn}) { // p changed replicas during a turn, as a quarantine began or ended
		x.beginTurn(p)
	}
}

func (x *entryIndex) remove(addr segue.Address, shrunk int) {
	x.count(addr.Kind, -shrunk)
	delete(x.vacant, addr)
}

func (x *entryIndex) count(kind string, change int) {
	switch i := slices.IndexFunc(x.kinds, func(c kindCount) bool { return c.kind == kind }); {
	case change == 0:
	case i < 0:
		x.kinds = append(x.kinds, kindCount{kind, change})
	case x.kinds[i].entries+change == 0:
		x.kinds = slices.Delete(x.kinds, i, i+1)
	default:
		x.kinds[i].entries += change
	}
}

func (x *entryIndex) classify(p *process) {
	if p.present() {
		delete(x.vacant, p.addr)
	} else {
		insert(&x.vacant, p.addr, p)
	}
}

// beginTurn indexes the turn of p. Turns that have ended are dropped when the list is full.
func (x *entryIndex) beginTurn(p *process) {
	if len(x.turns) == cap(x.turns) {
		x.turns = slices.DeleteFunc(x.turns, indexedTurn.ended)
		x.turns = slices.Grow(x.turns, len(x.turns))
	}

	x.turns = append(x.turns, indexedTurn{p, p.turn})
}

// endTurn drops the last element of turns if it belongs to p. That is the usual case, so the list rarely fills up
// and beginTurn rarely has to scan it.
func (x *entryIndex) endTurn(p *process) {
	if last := len(x.turns) - 1; last >= 0 && x.turns[last].p == p {
		x.turns = slices.Delete(x.turns, last, last+1)
	}
}

// running returns the entries with a running turn.
func (t *entryTable) running() iter.Seq[*process] {
	return func(yield func(*process) bool) {
		for _, x := range t.index.turns {
			if !x.ended() && t.procs[x.p.addr] == x.p && !yield(x.p) {
				return
			}
		}
	}
}

// setExists is the only way to change whether the process of an entry in the table exists.
func (t *entryTable) setExists(p *process, exists bool) {
	changed := p.exists != exists
	p.exists = exists

	if changed && t.procs[p.addr] == p {
		t.index.classify(p)
	}
}

// CountKinds is [Replica.Count] by kind.
func CountKinds(r *Replica) map[string]int {
	kinds := r.dir.Kinds()

	for _, c := range r.index.kinds {
		kinds[c.kind] += c.entries
	}

	for _, p := range r.index.vacant {
		if !p.present() {
			kinds[p.addr.Kind]--
		}
	}

	maps.DeleteFunc(kinds, func(_ string, n int) bool { return n == 0 })

	return kinds
}
