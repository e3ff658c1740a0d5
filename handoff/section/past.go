package section

import (
	"maps"
	"reflect"
)

// A Past is a snapshot of a state's containers, taken by [Layout.Keep]. Its cost depends on
// the entries that change afterwards, not on the size of the state.
//
// Unsupported: only Segue's own packages may use it.
type Past struct {
	layout *Layout
	state  any
	of     []past // one snapshot per container
}

// past is the snapshot of one container, independent of its type parameters.
type past interface {
	// end stops saving entries.
	end()
	// restore ends the snapshot, and overwrites the given container with the original content.
	restore(to container)
}

// Keep takes a snapshot of a state's containers, which lasts until [Past.End] or
// [Past.Restore].
func (l *Layout) Keep(state any) *Past {
	p := &Past{layout: l, state: state, of: make([]past, len(l.fields))}
	for i := range l.fields {
		p.of[i] = l.alone(state, i).keep()
	}

	return p
}

// End discards the snapshot and keeps the changes.
func (p *Past) End() {
	for _, c := range p.of {
		c.end()
	}
}

// Restore rolls back the containers of the state that was passed to [Layout.Keep], overwrites its other fields
// with those of root, and returns it. The argument root has the state's type and must not be used afterwards.
// Change tracking continues on the returned state.
func (p *Past) Restore(root any) any {
	for i, c := range p.of {
		c.restore(p.layout.fields[i].in(root))
	}

	reflect.ValueOf(p.state).Elem().Set(reflect.ValueOf(root).Elem())

	return p.state
}

// mapSnapshot implements [past] for a [Map].
type mapSnapshot[K comparable, V any] struct {
	of      *content[K, V]
	tracker *tracker[K]    // also sees changes through a copy of the Map, which shares this pointer
	all     content[K, V]  // shallow copy of the container; turns still change its Go maps
	was     content[K, V]  // original values of the entries that have changed
	fresh   map[K]struct{} // keys added since the snapshot
}

func (c *content[K, V]) keep() past {
	if !c.followed() {
		c.tracker = &tracker[K]{}
	}

	e := &mapSnapshot[K, V]{of: c, tracker: c.tracker, all: *c}
	c.tracker.before = e.note

	return e
}

func (e *mapSnapshot[K, V]) note(k K) {
	if _, known := e.was.entries[k]; known {
		return
	}

	if _, known := e.fresh[k]; known {
		return
	}

	if _, there := e.all.entries[k]; there {
		e.all.copyTo(&e.was, k)

		return
	}

	if e.fresh == nil {
		e.fresh = map[K]struct{}{}
	}

	e.fresh[k] = struct{}{}
}

func (e *mapSnapshot[K, V]) end() {
	e.tracker.before = nil
	if e.of.tracker == e.tracker && e.tracker.changed == nil {
		e.of.tracker = nil
	}
}

func (e *mapSnapshot[K, V]) restore(to container) {
	e.end()

	e.all.overlay(&e.was, maps.Keys(e.fresh))
	if e.tracker.changed == nil {
		e.all.tracker = nil
	}

	*e.of.same(to) = e.all
}
