package section

import (
	"iter"
	"maps"
	"reflect"
)

// A Past is a snapshot of a state's containers, taken by [Layout.Keep]. Its cost depends on
// the entries that change afterwards, not on the size of the state.
//
// Unsupported: only Segue's own packages may use it.
type Past struct {
	layout *Layout
	of     []past // one snapshot per container
}

// past is the snapshot of one container, independent of its type parameters.
type past interface {
	// end stops saving entries.
	end()
	// changes copies the entries that were set since the snapshot into an empty container, and reports whether any entry was
	// set or deleted.
	changes(into container) bool
	// restore ends the snapshot, empties its container, and overwrites the given one with the original content.
	restore(to container)
}

// Keep takes a snapshot of a state's containers, which lasts until [Past.End] or
// [Past.Restore].
func (l *Layout) Keep(state any) *Past {
	p := &Past{layout: l, of: make([]past, len(l.fields))}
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

// Changes returns a state with only the entries that were set since the snapshot, and reports whether any entry was set or deleted.
func (p *Past) Changes() (set any, changed bool) {
	set = reflect.New(p.layout.typ).Interface()

	for i, c := range p.of {
		changed = c.changes(p.layout.fields[i].in(set)) || changed
	}

	return set, changed
}

// Restore moves the containers of the state that was passed to [Layout.Keep] into root, as they were then. The argument has the
// state's type. Change tracking continues on it.
func (p *Past) Restore(root any) {
	for i, c := range p.of {
		c.restore(p.layout.fields[i].in(root))
	}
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

func (e *mapSnapshot[K, V]) changes(into container) bool {
	set := e.of.same(into)
	if e.of.tracker != e.tracker { // a handler has replaced the container
		set.adopt(e.of)

		return true
	}

	for _, keys := range [...]iter.Seq[K]{maps.Keys(e.was.entries), maps.Keys(e.fresh)} {
		for k := range keys {
			if _, there := e.of.entries[k]; there {
				e.of.copyTo(set, k)
			}
		}
	}

	return len(e.was.entries)+len(e.fresh) > 0
}

func (e *mapSnapshot[K, V]) restore(to container) {
	e.end()

	e.all.overlay(&e.was, maps.Keys(e.fresh))
	if e.tracker.changed == nil {
		e.all.tracker = nil
	} else {
		e.tracker.of = to
	}

	*e.of, *e.of.same(to) = content[K, V]{}, e.all
}
