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

// A book says what a container has to tell to whoever follows it.
type book[K comparable] struct {
	changed map[K]struct{}   // entries that changed since they were taken, or are no more; nil: nobody follows
	rest    *reflect.MapIter // over the entries that were never taken; nil: there are none
	of      any              // the container it is about: one that was assigned has that of another
	before  func(k K)        // is told of each entry before it changes, see [Past]; nil: nobody is
}

// container is the inner side of every container, whatever its types.
type container interface { //nolint:interfacebloat // one type implements it, whatever its entries
	wire.Content

	// size returns the number of entries.
	size() int
	// shares reports whether another container has the same entries, because one was
	// assigned to the other. Then each change would be in one book only.
	shares(other container) bool
	// part makes the entries those of this container alone.
	part()
	// follow begins a new book. All entries count as not taken, or none do.
	follow(all bool)
	// followed reports whether there is a book, and that of this container.
	followed() bool
	// unfollow ends the book.
	unfollow()
	// waiting returns how many changed entries were not taken, and whether that is
	// all: else there are some that were never taken.
	waiting() (changed int, all bool)
	// take moves the news of at most most entries into piece, an empty container of
	// the same type, and returns the keys of those that are no more, encoded.
	take(piece container, most int) (taken int, gone []byte, err error)
	// sample puts some entries into piece.
	sample(piece container, most int)
	// each calls f with every entry: its key, encoded, what is left of it, and a
	// function that puts it into an empty container. It ends when f returns false.
	each(f func(key, left []byte, alone func(container)) bool) error
	// lefts reports whether something is left of any entry.
	lefts() bool
	// leave sets what is left of all entries.
	leave(left []byte)
	// inherit takes over what is left of the entries that another container has too.
	inherit(former container)
	// merge takes over what another container took.
	merge(piece container, gone []byte) error
	// adopt takes over the entries of another container.
	adopt(other container)
	// keep begins to remember entries before they change.
	keep() past
	// record sets the pending changes aside until end is called.
	record() (end func())
	// shadow gives another container the same entries and its own list of the changes.
	shadow(other container)
}

// content is the inner side of a [Map].
type content[K comparable, V any] Map[K, V]

// Held implements [wire.Content].
func (c *content[K, V]) Held() any { return &c.entries }

// Hold implements [wire.Content].
func (c *content[K, V]) Hold(v any) {
	c.entries = *v.(*map[K]V)
	c.book = nil
}

func (c *content[K, V]) size() int { return len(c.entries) }

func (c *content[K, V]) shares(other container) bool {
	o, ok := other.(*content[K, V])

	return ok && c.entries != nil && reflect.ValueOf(c.entries).Pointer() == reflect.ValueOf(o.entries).Pointer()
}

func (c *content[K, V]) part() { c.entries, c.left = maps.Clone(c.entries), maps.Clone(c.left) }

func (c *content[K, V]) follow(all bool) {
	c.book = &book[K]{changed: map[K]struct{}{}, of: c}

	if all {
		c.book.rest = reflect.ValueOf(c.entries).MapRange()
	}
}

func (c *content[K, V]) followed() bool { return c.book != nil && c.book.of == any(c) }

func (c *content[K, V]) unfollow() { c.book = nil }

func (c *content[K, V]) waiting() (changed int, all bool) {
	return len(c.book.changed), c.book.rest == nil
}

func (c *content[K, V]) take(piece container, most int) (taken int, gone []byte, err error) {
	p, b := c.same(piece), c.book
	if most > 0 && len(c.entries) > 0 { // else it stays without a map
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

	if gone, err = wire.AppendState(nil, missing); err != nil {
		return taken, nil, fmt.Errorf("keys: %w", err)
	}

	return taken, gone, nil
}

// copyTo puts an entry, with what is left of it, into a piece.
func (c *content[K, V]) copyTo(p *content[K, V], k K) {
	if p.entries == nil {
		p.entries = make(map[K]V)
	}

	p.entries[k] = c.entries[k]

	if left := c.left[k]; left != nil {
		if p.left == nil {
			p.left = make(map[K][]byte)
		}

		p.left[k] = left
	}
}

func (c *content[K, V]) each(f func(key, left []byte, alone func(container)) bool) error {
	for k := range c.entries {
		key, err := wire.AppendState(nil, k)
		if err != nil {
			return fmt.Errorf("a key: %w", err)
		}

		if !f(key, c.left[k], func(piece container) { c.copyTo(c.same(piece), k) }) {
			return nil
		}
	}

	return nil
}

func (c *content[K, V]) lefts() bool { return len(c.left) > 0 }

func (c *content[K, V]) leave(left []byte) {
	c.left = nil

	if len(left) > 0 {
		c.left = make(map[K][]byte, len(c.entries))
		for k := range c.entries {
			c.left[k] = left
		}
	}
}

func (c *content[K, V]) inherit(former container) {
	c.left = maps.Clone(c.same(former).left)

	maps.DeleteFunc(c.left, func(k K, _ []byte) bool {
		_, ok := c.entries[k]

		return !ok
	})
}

func (c *content[K, V]) sample(piece container, most int) {
	p := c.same(piece)
	p.entries = make(map[K]V, min(most, len(c.entries)))

	for k, v := range c.entries {
		if len(p.entries) >= most {
			return
		}

		p.entries[k] = v
	}
}

func (c *content[K, V]) merge(piece container, gone []byte) error {
	var missing []K

	if rest, everything := bytes.CutPrefix(gone, []byte(All)); everything {
		c.entries, c.left, gone = nil, nil, rest
	}

	if len(gone) > 0 {
		if err := wire.Unmarshal(gone, &missing, wire.TransferLimits()); err != nil {
			return fmt.Errorf("keys: %w", err)
		}
	}

	c.cover(c.same(piece), slices.Values(missing))

	return nil
}

// cover puts the entries of p over those that are there, and removes the missing ones.
func (c *content[K, V]) cover(p *content[K, V], missing iter.Seq[K]) {
	if c.entries == nil {
		c.entries, c.left = p.entries, p.left

		return
	}

	maps.Copy(c.entries, p.entries)

	if c.lefts() || p.lefts() {
		for k := range p.entries {
			delete(c.left, k)
			p.copyTo(c, k)
		}
	}

	for k := range missing {
		delete(c.entries, k)
		delete(c.left, k)
	}
}

func (c *content[K, V]) adopt(other container) {
	o := c.same(other)
	c.entries, c.left, c.copier, c.book = o.entries, o.left, o.copier, nil
}

// same returns the other container of the same field.
func (*content[K, V]) same(other container) *content[K, V] {
	return other.(*content[K, V])
}
