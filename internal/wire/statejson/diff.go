package statejson

import (
	"bytes"
	"maps"
	"slices"

	"github.com/segue-cluster/segue/internal/wire"
)

const (
	maxChanges = 100
	maxText    = 512 // the longest path or value in a Change, in bytes
)

// A Change is one difference between two states. Values are JSON, shortened if they are long, and empty if absent.
// It is part of the wire format.
type Change struct {
	Path   string `msgpack:"p"`
	Before string `msgpack:"b"`
	After  string `msgpack:"a"`
}

type differ struct {
	changes []Change
	total   int
	probe   bool // only test for equality: stop at the first difference and record no changes

	found func(at place, before, after raw) // if set, it is called for every difference
}

func (d *differ) compare(before, after raw, at place) {
	switch {
	case bytes.Equal(before, after), d.probe && d.total > 0:
	case before.is('{') && after.is('{'):
		d.objects(maps.Collect(before.members()), maps.Collect(after.members()), at)
	case before.is('[') && after.is('['):
		d.lists(before, after, at)
	case !sameText(before, after):
		d.add(before, after, at)
	}
}

func (d *differ) add(before, after raw, at place) {
	d.total++

	if d.total <= maxChanges && !d.probe {
		d.changes = append(d.changes, Change{Path: wire.Clip(at.String(), maxText), Before: describe(before), After: describe(after)})
	}

	if d.found != nil {
		d.found(at, before, after)
	}
}

// sameText reports whether two strings differ only in their escapes.
func sameText(a, b raw) bool {
	first, _ := a.text()
	second, _ := b.text()

	return first != "" && first == second
}

func (d *differ) objects(before, after map[string]raw, at place) {
	names := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	slices.Sort(names)

	for _, name := range slices.Compact(names) {
		d.compare(before[name], after[name], at.member(name))
	}
}

// lists compares two lists by index. It skips the equal elements at their ends, so that an insertion or removal is
// one change instead of a change to every later element.
func (d *differ) lists(before, after raw, at place) {
	n, m := before.length(), after.length()
	a, b := before.open(), after.open()

	if n != m && !d.probe {
		tail := commonTail(a, b, n-m)
		n, m = n-tail, m-tail
	}

	for i := range max(n, m) {
		if i == n {
			a = nil
		}

		if i == m {
			b = nil
		}

		d.compare(a.next(), b.next(), at.element(i))
	}
}

// commonTail counts the equal elements at the end of two lists. Surplus is the length of a minus the length of b.
func commonTail(a, b cursor, surplus int) (count int) {
	for range surplus {
		a.next()
	}

	for range -surplus {
		b.next()
	}

	for element := a.next(); element != nil; element = a.next() {
		d := differ{probe: true}
		d.compare(element, b.next(), place{})

		count++

		if d.total > 0 {
			count = 0
		}
	}

	return count
}

func describe(t raw) string {
	const maxFormatted = 16 * maxText

	if t == nil || len(t) > maxFormatted {
		return wire.Clip(string(t[:min(len(t), maxFormatted)]), maxText)
	}

	text, _ := t.canonical(nil) // cannot fail: t is valid JSON, and there is no memory limit

	return wire.Clip(text, maxText)
}
