package protocol

import (
	"maps"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
)

// An entryTable holds a replica's full entries, one for each process in use. Inactive processes are in its
// [directory] instead.
type entryTable struct {
	procs map[segue.Address]*process
	order []*process // cached result of sorted
	index entryIndex
}

// put makes p the entry of its process, and returns it.
func (t *entryTable) put(p *process) *process {
	before := len(t.procs)
	t.procs[p.addr], t.order = p, nil
	t.index.add(p, len(t.procs)-before)

	return p
}

func (t *entryTable) remove(addr segue.Address) {
	before := len(t.procs)
	delete(t.procs, addr)
	t.order = nil
	t.index.remove(addr, before-len(t.procs))
}

func (t *entryTable) removeAll() {
	*t = entryTable{procs: map[segue.Address]*process{}} // a cleared map would keep its memory
}

// sorted returns the entries by address, so that effects do not depend on the order of a map. Later
// changes of the table do not affect the result.
func (t *entryTable) sorted() []*process {
	if t.order == nil {
		t.order = slices.AppendSeq(make([]*process, 0, len(t.procs)), maps.Values(t.procs))
		slices.SortFunc(t.order, func(p, q *process) int {
			if p.addr.Kind != q.addr.Kind {
				return strings.Compare(p.addr.Kind, q.addr.Kind)
			}

			return strings.Compare(p.addr.Key, q.addr.Key)
		})
	}

	return t.order
}

// shrink frees the memory that the map and the index keep of deleted entries.
func (t *entryTable) shrink() {
	entries := t.procs
	t.removeAll()

	for _, p := range entries {
		t.put(p)
	}
}

// insert sets a key of a map that may be nil.
func insert[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}

	(*m)[key] = value
}
