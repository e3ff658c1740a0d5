//go:build !race

package protocol

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A trioStore is the storage of one node in the search of a mirror replacement. With a shared
// store, all nodes use the disk of A.
type trioStore struct {
	disk    disk
	barrier Barrier
	owned   bool
	queued  [][]Write // by event
}

// inheritStores continues the stores of the world in which B became the mirror.
func (w *trio) inheritStores(pair *world) {
	for x, s := 0, &pair.stores; x < 2; x++ {
		w.stores[x] = trioStore{s.disks[x], s.barriers[x][0], s.owned[x][0], s.queued[x]}
	}
}

func (w *trio) disk(x int) *disk {
	if w.plan.storage == ownership.StorageShared {
		x = nodeA
	}

	return &w.stores[x].disk
}

// persist is [world.persist].
func (w *trio) persist(x int, out *Effects) {
	s, writes := &w.stores[x], slices.Clone(w.rep[x].TakeWrites())

	s.barrier = s.barrier.clone()
	s.barrier.Issue(writes, 0, Moment{})
	s.barrier.Hold(s.owned, Moment{}, out)
	s.owned = w.rep[x].Owns()

	if len(writes) > 0 {
		s.queued = append(slices.Clip(s.queued), writes)
	}
}

func (w *trio) sync(x int) {
	s, d := &w.stores[x], w.disk(x)
	writes := s.queued[0]
	s.queued, s.barrier = s.queued[1:], s.barrier.clone()

	for i := range writes {
		d.apply(&writes[i])
	}

	var out Effects

	s.barrier.Done(writes[len(writes)-1].Seq, false, &out)

	for i := range out {
		w.carry(x, &out[i])
	}

	for _, write := range writes {
		if write.Op == WriteLoad {
			l := Loaded{Turn: write.Turn, Marker: d.marker, Processes: w.stored(d)}
			w.on(x, func(r *Replica, at Moment, out *Effects) { r.Loaded(write.Process, &l, at, out) })
		}
	}
}

func (w *trio) stored(d *disk) []Stored {
	reader := world{plan: &plan{processes: 1}}
	list := reader.storedIn(d, segue.Address{})
	w.violation = cmp.Or(w.violation, reader.violation)

	return list
}

// checkStore is D1 for the owner or the logged mirror.
func (w *trio) checkStore(x int) {
	d, state := w.disk(x), ""

	list := w.stored(d)
	if len(list) > 0 {
		state = string(decode(list[0].Record))
	}

	if d.marker != MarkerComplete || (len(list) == 0 && !w.plan.born) || !strings.HasPrefix(state, w.acked) {
		w.violation = fmt.Sprintf("D1: the store of %c has %q (marker %d), but a client saw %q", "ABC"[x], state, d.marker, w.acked)
	}
}

func (w *trio) hashStore(e *encoder, x int) {
	s, d := &w.stores[x], w.disk(x)

	e.num(int(d.marker), len(d.chains[0]), len(s.queued))
	e.b = append(e.b, slices.Concat(d.chains[0]...)...)

	for _, writes := range s.queued {
		e.writes(x, writes)
	}

	e.storedCopy(x, w.rep[x])
	e.barrier(&s.barrier, s.owned)
}
