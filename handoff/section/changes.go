package section

import (
	"maps"
	"math"
)

// Changes records the container entries that one turn changes. A handoff may be copying the same state in chunks,
// and tracking changes for that with [Layout.Follow]. Changes does not reset that tracking, and its result can be
// read more than once.
//
// Unsupported: only Segue's own packages may use it.
type Changes struct {
	layout *Layout
	ends   []func()
}

// Record starts recording the changes of a state, until [Changes.End].
func (l *Layout) Record(state any) *Changes {
	c := &Changes{layout: l}
	for i := range l.fields {
		c.ends = append(c.ends, l.alone(state, i).record())
	}

	return c
}

// Piece returns the recorded changes. If the turn assigned a new container to a field, all its entries are
// included.
func (c *Changes) Piece(state any) (Piece, error) {
	shadow := c.layout.Root(state)

	for i := range c.layout.fields {
		f := &c.layout.fields[i]
		f.in(state).shadow(f.in(shadow))
	}

	return c.layout.Take(shadow, math.MaxInt)
}

// End stops recording and passes the changes on to the copy in progress, if there is one.
func (c *Changes) End() {
	for _, end := range c.ends {
		end()
	}

	c.ends = nil
}

func (c *content[K, V]) record() (end func()) {
	if !c.followed() {
		c.follow(false)
		b := c.tracker

		return func() { b.of.(container).unfollow() } // [Past.Restore] may have moved the container
	}

	b, pending := c.tracker, c.tracker.changed
	b.changed = map[K]struct{}{}

	return func() {
		maps.Copy(pending, b.changed)
		b.changed = pending
	}
}

func (c *content[K, V]) shadow(other container) {
	s := c.same(other)
	s.adopt(c)

	if c.followed() {
		s.tracker = &tracker[K]{changed: maps.Clone(c.tracker.changed), of: s}
	}
}
