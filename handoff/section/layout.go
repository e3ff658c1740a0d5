package section

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/segue-cluster/segue/internal/wire"
)

// A Layout locates the containers in a state type, so that a node can send a state in chunks. It is immutable. Its
// methods take pointers to that type, and must not run concurrently with a turn unless documented otherwise.
//
// Unsupported: only Segue's own packages may use it.
type Layout struct {
	typ    reflect.Type
	fields []place
}

// A place locates one container field in the state type.
type place struct {
	name  string // the field's wire name
	index []int
}

// A Piece is one chunk of a state: a subset of its entries, to be merged into another copy of the state.
//
// Unsupported: only Segue's own packages may use it.
type Piece struct {
	// State has the state's type and holds only these entries. It shares only immutable data
	// with its source, so turns can continue.
	State any
	// Gone holds the keys of deleted entries by container, as an encoded list that may be
	// preceded by [All].
	Gone map[string][]byte
	// Entries is the number of stored and deleted entries.
	Entries int
}

// LayoutOf returns the layout of a struct type, or nil if none of its direct fields is a
// container.
//
// Unsupported: only Segue's own packages may use it.
func LayoutOf(t reflect.Type) *Layout {
	l := &Layout{typ: t}

	if t.Kind() == reflect.Struct && wire.CustomOf(t) == nil {
		l.add(t, nil)
	}

	if len(l.fields) == 0 {
		return nil
	}

	return l
}

func (l *Layout) add(t reflect.Type, index []int) {
	for i := range t.NumField() {
		f := t.Field(i)
		at := append(slices.Clip(index), i)
		name, _, _ := strings.Cut(f.Tag.Get("msgpack"), ",")

		switch {
		case name == "-":
		case f.IsExported() && wire.HeldBy(f.Type) != nil:
			if name == "" {
				name = f.Name
			}

			l.fields = append(l.fields, place{name: name, index: at})
		case f.Anonymous && f.Type.Kind() == reflect.Struct && wire.CustomOf(f.Type) == nil:
			l.add(f.Type, at)
		}
	}
}

// Names returns the wire names of the containers.
func (l *Layout) Names() []string {
	names := make([]string, len(l.fields))
	for i := range l.fields {
		names[i] = l.fields[i].name
	}

	return names
}

// in returns the container that state has in this field.
func (p *place) in(state any) container {
	c := reflect.ValueOf(state).Elem().FieldByIndex(p.index).Addr().Interface()

	return c.(wire.Container).Inner(wire.Inside{}).(container)
}

// Entries counts the entries of a state.
func (l *Layout) Entries(state any) int {
	n := 0
	for i := range l.fields {
		n += l.fields[i].in(state).size()
	}

	return n
}

// Follow starts tracking changes. If all is set, existing entries count as changed.
func (l *Layout) Follow(state any, all bool) {
	for i := range l.fields {
		l.follow(state, i, all)
	}
}

func (l *Layout) follow(state any, i int, all bool) { l.alone(state, i).follow(all) }

// alone returns container i of a state. It first copies the entries if another of the state's containers shares
// them.
func (l *Layout) alone(state any, i int) container {
	c := l.fields[i].in(state)

	for k := range l.fields {
		if k != i && l.fields[k].in(state).shares(c) {
			c.unshare()
		}
	}

	return c
}

// Unfollow stops tracking changes.
func (l *Layout) Unfollow(state any) {
	for i := range l.fields {
		l.fields[i].in(state).unfollow()
	}
}

// Waiting returns the number of changed entries that have not been taken, and whether every
// other entry has been taken at least once. A container that a handler replaced counts as
// never taken, and ends the count.
func (l *Layout) Waiting(state any) (changed int, all bool) {
	all = true

	for i := range l.fields {
		c := l.fields[i].in(state)
		if !c.followed() {
			return changed, false
		}

		n, done := c.waiting()
		changed += n
		all = all && done
	}

	return changed, all
}

// Take returns up to most changed entries and marks them as taken. [Layout.Follow] must have
// been called.
func (l *Layout) Take(state any, most int) (Piece, error) {
	chunk := Piece{State: reflect.New(l.typ).Interface()}

	for i := range l.fields {
		f := &l.fields[i]
		c := f.in(state)

		if !c.followed() { // a handler replaced the container, so the receiver must drop its old entries
			l.follow(state, i, true)
			chunk.clear(f.name)
		}

		n, gone, err := c.take(f.in(chunk.State), most-chunk.Entries)
		if err != nil {
			return Piece{}, fmt.Errorf("%s: %w", f.name, err)
		}

		chunk.Entries += n
		if len(gone) > 0 {
			chunk.addDeleted(f.name, gone)
		}
	}

	return chunk, nil
}

// All precedes the keys in [Piece].Gone if the receiver must first delete all its entries of that container.
const All = "\xc0" // nil in msgpack

func (p *Piece) clear(name string) { p.addDeleted(name, []byte(All)) }

func (p *Piece) addDeleted(name string, keys []byte) {
	if p.Gone == nil {
		p.Gone = map[string][]byte{}
	}

	p.Gone[name] = append(p.Gone[name], keys...)
}

// Sample returns up to most entries of each container, without marking them as taken.
func (l *Layout) Sample(state any, most int) Piece {
	chunk := Piece{State: reflect.New(l.typ).Interface()}

	for i := range l.fields {
		c := l.fields[i].in(chunk.State)
		l.fields[i].in(state).sample(c, most)
		chunk.Entries += c.size()
	}

	return chunk
}

// Split divides a chunk in two. The original must not be used afterwards.
func (l *Layout) Split(p Piece) (a, b Piece, err error) {
	l.Follow(p.State, true)

	a, err = l.Take(p.State, max(l.Entries(p.State)/2, 1))
	if err != nil {
		return a, b, err
	}

	b, err = l.Take(p.State, p.Entries)
	a.Gone = p.Gone
	a.Entries = p.Entries - b.Entries

	return a, b, err
}

// Root returns a shallow copy of a state, with empty containers.
func (l *Layout) Root(state any) any {
	s := reflect.New(l.typ)
	s.Elem().Set(reflect.ValueOf(state).Elem())

	for i := range l.fields {
		s.Elem().FieldByIndex(l.fields[i].index).SetZero()
	}

	return s.Interface()
}

// Merge applies a chunk to a state. The chunk must not be used afterwards.
func (l *Layout) Merge(state any, p Piece) error {
	for i := range l.fields {
		f := &l.fields[i]
		if err := f.in(state).merge(f.in(p.State), p.Gone[f.name]); err != nil {
			return fmt.Errorf("%s: %w", f.name, err)
		}
	}

	return nil
}

// Adopt moves the entries of the containers of other into those of state.
func (l *Layout) Adopt(state, other any) {
	for i := range l.fields {
		l.fields[i].in(state).adopt(l.fields[i].in(other))
	}
}
