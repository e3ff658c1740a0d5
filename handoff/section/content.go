package section

import (
	"bytes"
	"fmt"
	"iter"
	"maps"
	"reflect"
	"slices"

	"github.com/segue-cluster/segue/internal/wire"
)

// A tracker tracks the changes to a container, for snapshots and for [Layout.Take]. An entry is "taken" when Take
// copies it into a chunk.
type tracker[K comparable] struct {
	changed map[K]struct{}   // keys set or deleted since they were last taken; nil if only a snapshot is active
	rest    *reflect.MapIter // iterates over the entries that were never taken; nil if there are none
	of      any              // the tracked container; a Map that was assigned from another holds that one's tracker
	before  func(k K)        // called before an entry changes, or nil; see [Past]
}

// container is the internal interface of a [Map], independent of its type parameters.
type container interface {
	wire.Content

	// size returns the number of entries.
	size() int
	// shares reports whether both containers use the same Go map, because one was assigned to the other. Each
	// change would then be tracked by only one of them.
	shares(other container) bool
	// unshare gives this container its own copy of the entries.
	unshare()
	// follow starts tracking changes afresh. If all is set, the existing entries count as never taken.
	follow(all bool)
	// followed reports whether this container's changes are being tracked.
	followed() bool
	// unfollow stops tracking changes.
	unfollow()
	// waiting returns the number of changed entries that have not been taken, and whether every other entry has
	// been taken at least once.
	waiting() (changed int, all bool)
	// take copies up to most pending entries into chunk, an empty container of the same type, and marks them as
	// taken. It returns the encoded keys of the deleted entries among them.
	take(chunk container, most int) (taken int, gone []byte, err error)
	// sample copies up to most entries into chunk, without marking them as taken.
	sample(chunk container, most int)
	// each calls f with every entry's encoded key, its residue, and a function that copies the entry into an empty
	// container. It stops when f returns false.
	each(f func(key, residue []byte, alone func(container)) bool) error
	// hasResidue reports whether any entry has residue.
	hasResidue() bool
	// setResidue sets the residue of every entry.
	setResidue(residue []byte)
	// inherit copies the residue from former, for the keys that this container has.
	inherit(former container)
	// merge applies the entries and deletions that take produced on another container.
	merge(chunk container, gone []byte) error
	// adopt takes over the entries of another container.
	adopt(other container)
	// keep starts a snapshot, which saves each entry before its first change.
	keep() past
	// record starts a fresh set of changed keys, for one turn. Calling end merges it with the previous set, if
	// changes were already being tracked.
	record() (end func())
	// shadow gives other the same entries and a copy of the changed keys, so that taking from other does not mark
	// them as taken here.
	shadow(other container)
}

// content implements [container] for a [Map], which keeps these methods out of the public API.
type content[K comparable, V any] Map[K, V]

// Held implements [wire.Content].
func (c *content[K, V]) Held() any { return &c.entries }

// Hold implements [wire.Content].
func (c *content[K, V]) Hold(v any) {
	c.entries = *v.(*map[K]V)
	c.tracker = nil
}

func (c *content[K, V]) size() int { return len(c.entries) }

func (c *content[K, V]) shares(other container) bool {
	o, ok := other.(*content[K, V])

	return ok && c.entries != nil && reflect.ValueOf(c.entries).Pointer() == reflect.ValueOf(o.entries).Pointer()
}

func (c *content[K, V]) unshare() {
	c.entries, c.residue = maps.Clone(c.entries), maps.Clone(c.residue)
}

func (c *content[K, V]) follow(all bool) {
	c.tracker = &tracker[K]{changed: map[K]struct{}{}, of: c}

	if all {
		c.tracker.rest = reflect.ValueOf(c.entries).MapRange()
	}
}

func (c *content[K, V]) followed() bool { return c.tracker != nil && c.tracker.of == any(c) }

func (c *content[K, V]) unfollow() { c.tracker = nil }

func (c *content[K, V]) waiting() (changed int, all bool) {
	return len(c.tracker.changed), c.tracker.rest == nil
}

func (c *content[K, V]) take(chunk container, most int) (taken int, gone []byte, err error) {
	p, b := c.same(chunk), c.tracker
	if most > 0 && len(c.entries) > 0 { // an empty chunk keeps a nil map
		room := len(b.changed)
		if b.rest != nil {
			room = len(c.entries)
		}

		p.entries = make(map[K]V, min(most, room))
	}

	var k K

	for key := reflect.ValueOf(&k).Elem(); b.rest != nil && taken < most; taken++ {
		if !b.rest.Next() {
			b.rest = nil

			break
		}

		key.SetIterKey(b.rest)
		c.copyTo(p, k)
		delete(b.changed, k)
	}

	var missing []K

	for k := range b.changed {
		if taken == most {
			break
		}

		if _, ok := c.entries[k]; ok {
			c.copyTo(p, k)
		} else {
			missing = append(missing, k)
		}

		delete(b.changed, k)

		taken++
	}

	if len(missing) == 0 {
		return taken, nil, nil
	}

	gone, err = wire.AppendState(nil, missing)
	if err != nil {
		return taken, nil, fmt.Errorf("keys: %w", err)
	}

	return taken, gone, nil
}

// copyTo copies an entry and its residue into p.
func (c *content[K, V]) copyTo(p *content[K, V], k K) {
	if p.entries == nil {
		p.entries = make(map[K]V)
	}

	p.entries[k] = c.entries[k]

	if residue := c.residue[k]; residue != nil {
		if p.residue == nil {
			p.residue = make(map[K][]byte)
		}

		p.residue[k] = residue
	}
}

func (c *content[K, V]) each(f func(key, residue []byte, alone func(container)) bool) error {
	for k := range c.entries {
		key, err := wire.AppendState(nil, k)
		if err != nil {
			return fmt.Errorf("a key: %w", err)
		}

		if !f(key, c.residue[k], func(chunk container) { c.copyTo(c.same(chunk), k) }) {
			return nil
		}
	}

	return nil
}

func (c *content[K, V]) hasResidue() bool { return len(c.residue) > 0 }

func (c *content[K, V]) setResidue(residue []byte) {
	c.residue = nil

	if len(residue) > 0 {
		c.residue = make(map[K][]byte, len(c.entries))
		for k := range c.entries {
			c.residue[k] = residue
		}
	}
}

func (c *content[K, V]) inherit(former container) {
	c.residue = maps.Clone(c.same(former).residue)

	maps.DeleteFunc(c.residue, func(k K, _ []byte) bool {
		_, ok := c.entries[k]

		return !ok
	})
}

func (c *content[K, V]) sample(chunk container, most int) {
	p := c.same(chunk)
	p.entries = make(map[K]V, min(most, len(c.entries)))

	for k, v := range c.entries {
		if len(p.entries) >= most {
			return
		}

		p.entries[k] = v
	}
}

func (c *content[K, V]) merge(chunk container, gone []byte) error {
	var missing []K

	if rest, everything := bytes.CutPrefix(gone, []byte(All)); everything {
		c.entries = nil
		c.residue = nil
		gone = rest
	}

	if len(gone) > 0 {
		if err := wire.Unmarshal(gone, &missing, wire.TransferLimits()); err != nil {
			return fmt.Errorf("keys: %w", err)
		}
	}

	c.overlay(c.same(chunk), slices.Values(missing))

	return nil
}

// overlay stores the entries of p in c, and deletes the keys in missing.
func (c *content[K, V]) overlay(p *content[K, V], missing iter.Seq[K]) {
	if c.entries == nil {
		c.entries, c.residue = p.entries, p.residue

		return
	}

	maps.Copy(c.entries, p.entries)

	if c.hasResidue() || p.hasResidue() {
		for k := range p.entries {
			delete(c.residue, k)
			p.copyTo(c, k)
		}
	}

	for k := range missing {
		delete(c.entries, k)
		delete(c.residue, k)
	}
}

func (c *content[K, V]) adopt(other container) {
	o := c.same(other)
	c.entries = o.entries
	c.residue = o.residue
	c.copier = o.copier
	c.tracker = nil
}

// same converts other, a container of the same state field, to its concrete type.
func (*content[K, V]) same(other container) *content[K, V] {
	return other.(*content[K, V])
}
