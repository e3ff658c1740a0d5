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

	// Together these include every running turn, once. Most shards run one turn at a time, and need only latest.
	earlier []indexedTurn
	latest  indexedTurn // zero once its turn has ended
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

	// p may have changed replicas during a turn, as a quarantine began or ended.
	if t := (indexedTurn{p, p.turn}); p.work == workTurn && t != x.latest && !slices.Contains(x.earlier, t) {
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

// beginTurn indexes the turn of p. Earlier turns that have ended are dropped when their list is full.
func (x *entryIndex) beginTurn(p *process) {
	if x.latest.p != nil {
		if len(x.earlier) == cap(x.earlier) {
			x.earlier = slices.DeleteFunc(x.earlier, indexedTurn.ended)
			x.earlier = slices.Grow(x.earlier, len(x.earlier))
		}

		x.earlier = append(x.earlier, x.latest)
	}

	x.latest = indexedTurn{p, p.turn}
}

// endTurn drops the latest turn if it belongs to p.
func (x *entryIndex) endTurn(p *process) {
	if x.latest.p == p {
		x.latest = indexedTurn{}
	}
}

// running returns the entries with a running turn.
func (t *entryTable) running() iter.Seq[*process] {
	return func(yield func(*process) bool) {
		runs := func(x indexedTurn) bool { return x.p != nil && !x.ended() && t.procs[x.p.addr] == x.p }

		for _, x := range t.index.earlier {
			if runs(x) && !yield(x.p) {
				return
			}
		}

		if runs(t.index.latest) {
			yield(t.index.latest.p)
		}
	}
}

// CountKinds is [Replica.Count] by kind.
func (r *Replica) CountKinds() map[string]int {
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
