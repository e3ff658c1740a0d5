package answers

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
)

// collections compares two lists or maps with everything in them. It first compares the values of each field as
// multisets, ignoring their positions. For the fields that agree, it then compares the positions. A random order
// therefore cannot hide a wrong value, and random values cannot hide a wrong order.
func (d *diffs) collections(a, b *part) {
	m := mask{values: map[string]bool{}, keys: map[string]bool{}}

	if len(a.parts) != len(b.parts) {
		m.sort(a, true)
		m.sort(b, true)

		n, _ := unmatched(a.parts, b.parts, m.compareEntries(a))
		d.add(Diff{Field: a.path, Elements: n, Values: pair{a, b}.values})

		return
	}

	d.multisets(m, a, b)
	m.sort(a, false)
	m.sort(b, false)

	var moved diffs

	moved.positions(m, a, b)

	if len(moved) == 0 {
		return
	}

	m.sort(a, true)
	m.sort(b, true)

	aspect := Order
	if m.compare(a, b) != 0 {
		aspect = Pairing
	}

	for _, diff := range moved {
		diff.Aspect = aspect
		d.add(diff)
	}
}

// A column has all values of one field of a collection's elements and, if these are maps, their keys.
type column struct{ values, keys []*part }

func columnsOf(root *part) map[string]column {
	columns := map[string]column{}

	var visit func(p *part)

	visit = func(p *part) {
		c := columns[p.path]
		c.values = append(c.values, p)

		for _, entry := range p.parts {
			if entry.key != nil {
				c.keys = append(c.keys, &part{shape: p.shape, raw: p.raw, key: entry.key})
			}
		}

		columns[p.path] = c

		for _, inner := range p.parts {
			visit(inner)
		}
	}
	visit(root)

	return columns
}

// multisets reports the columns that differ even if order is ignored, and adds them to m.
func (d *diffs) multisets(m mask, a, b *part) {
	first, second := columnsOf(a), columnsOf(b)

	var differing []string

	for _, path := range slices.Sorted(maps.Keys(first)) { // outer fields first
		if slices.ContainsFunc(differing, func(outer string) bool { return Covers(outer, path) }) {
			continue
		}

		if n, example := unmatched(first[path].values, second[path].values, compareHeads); n > 0 {
			m.values[path] = true
			differing = append(differing, path)
			d.add(Diff{Field: path, Elements: n, Values: example.values})
		} else if n, example := unmatched(first[path].keys, second[path].keys, compareKeys); n > 0 {
			m.keys[path] = true
			d.add(Diff{Field: path, Aspect: Keys, Elements: n, Values: example.values})
		}
	}
}

// positions reports the fields that differ at some position.
func (d *diffs) positions(m mask, a, b *part) {
	switch {
	case m.values[a.path]:
	case compareHeads(a, b) != 0, !m.keys[a.path] && slices.CompareFunc(a.parts, b.parts, compareKeys) != 0:
		d.add(Diff{Field: a.path, Values: pair{a, b}.values})
	default:
		for i := range a.parts {
			d.positions(m, a.parts[i], b.parts[i])
		}
	}
}

// unmatched returns how many parts of the larger multiset lack a partner, and one such part of each.
func unmatched(a, b []*part, compare func(x, y *part) int) (n int, example pair) {
	n = max(len(a), len(b))
	a = slices.SortedFunc(slices.Values(a), compare)
	b = slices.SortedFunc(slices.Values(b), compare)

	for len(a) > 0 || len(b) > 0 {
		order := len(b) - len(a)
		if len(a) > 0 && len(b) > 0 {
			order = compare(a[0], b[0])
		}

		switch {
		case order < 0:
			example.a = cmp.Or(example.a, a[0])
			a = a[1:]
		case order > 0:
			example.b = cmp.Or(example.b, b[0])
			b = b[1:]
		default:
			a, b = a[1:], b[1:]
			n--
		}
	}

	return n, example
}

// A pair holds one value from each side of a comparison. Either may be nil.
type pair struct{ a, b *part }

func (p pair) values() (a, b string) {
	return cmp.Or(p.a, &part{}).String(), cmp.Or(p.b, &part{}).String()
}

func compareKeys(a, b *part) int { return bytes.Compare(a.key, b.key) }

// A mask has the paths whose values or keys a comparison ignores.
type mask struct{ values, keys map[string]bool }

func (m mask) compare(a, b *part) int {
	if m.values[a.path] && m.values[b.path] {
		return 0
	}

	if order := compareHeads(a, b); order != 0 || len(a.parts) == 0 {
		return order
	}

	return slices.CompareFunc(a.parts, b.parts, m.compareEntries(a))
}

// compareEntries returns a comparison function for the fields, elements or map entries of parent.
func (m mask) compareEntries(parent *part) func(a, b *part) int {
	return func(a, b *part) int {
		if order := compareKeys(a, b); order != 0 && !m.keys[parent.path] {
			return order
		}

		return m.compare(a, b)
	}
}

// sort brings the maps whose keys are masked, or all collections, into a canonical order.
func (m mask) sort(p *part, all bool) {
	for _, inner := range p.parts {
		m.sort(inner, all)
	}

	if p.form == formCollection && (all || m.keys[p.path]) {
		slices.SortFunc(p.parts, m.compareEntries(p))
	}
}
