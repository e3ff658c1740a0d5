package schema

import (
	"errors"
	"reflect"
	"slices"

	"github.com/segue-cluster/segue/internal/wire"
)

// This file is the fast path for lossy steps. To find the residue of such a step, [migration.cross]
// converts the whole state back and compares, although most states lose nothing. The fast path is a [splice], a
// single pass over the bytes, that checks the round trip of each value as it converts it. If a value comes back
// different, the splice fails and migration.cross does the full comparison.

var errIrreversible = errors.New("the value does not survive the reverse conversion")

// reversibleConverter returns a converter that applies forth, and fails unless back restores the input. It
// compares with ==, so it returns nil for types on which == can disagree with comparing encodings, such as
// pointers and floats.
func reversibleConverter[A, B any](forth func(A) (B, error), back func(B) (A, error)) converter {
	for _, t := range []reflect.Type{reflect.TypeFor[A](), reflect.TypeFor[B]()} {
		if !wire.Flat(t) || hasFloat(t) {
			return nil
		}
	}

	return converterOf(func(a A) (B, error) {
		b, err := forth(a)
		if err != nil {
			return b, err
		}

		if again, err := back(b); err != nil || any(again) != any(a) {
			return b, errIrreversible
		}

		return b, nil
	})
}

// hasFloat reports whether t contains a float. The type must have no pointers, slices or maps; see [wire.Flat].
func hasFloat(t reflect.Type) bool {
	switch t.Kind() { //nolint:exhaustive // other kinds have no elements or fields to inspect
	case reflect.Array:
		return hasFloat(t.Elem())
	case reflect.Struct:
		return slices.ContainsFunc(slices.Collect(t.Fields()), func(f reflect.StructField) bool { return hasFloat(f.Type) })
	}

	return t.Kind() == reflect.Float32 || t.Kind() == reflect.Float64
}

// reversibleOps replaces each lossy op by a variant that fails rather than lose data. It reports false if some
// lossy op has no such variant.
func reversibleOps(ops []Op, dir Direction) ([]Op, bool) {
	list := slices.Clone(ops)

	for i, o := range ops {
		ok := !o.Doc().Loss.In(dir)

		switch o := o.(type) {
		case *inside:
			inner := *o
			inner.ops, ok = reversibleOps(o.ops, dir)
			list[i] = &inner
		case *op:
			if !ok && o.reversible[dir] != nil {
				strict := *o
				strict.converts = o.reversible
				list[i], ok = &strict, true
			}
		}

		if !ok {
			return nil, false
		}
	}

	return list, true
}

type reversibleKey struct {
	from Version
	dir  Direction
}

// reversibleSplice returns the fast path for a step, or nil if the step could lose data without failing.
func (c *chain) reversibleSplice(s *step, from Version, dir Direction) *splice {
	if table, ok := c.splices.Load(reversibleKey{from, dir}); ok {
		return table.(*splice)
	}

	var table *splice

	if ops, ok := reversibleOps(s.ops, dir); ok {
		table = c.newSplice(c.at(from).slots, c.at(from.next(dir)).slots, appendInOrder(nil, ops, dir), dir)
	}

	if table.omits() {
		table = nil
	}

	c.splices.Store(reversibleKey{from, dir}, table)

	return table
}

// omits reports whether the output has omitempty fields. They can lose data: an omitted empty list or map would
// come back as nil.
func (s *splice) omits() bool {
	return s != nil && (slices.ContainsFunc(s.slots, func(f slot) bool { return len(f.empties) > 0 }) ||
		slices.ContainsFunc(s.parts, func(p part) bool { return p.inner.omits() }))
}

// crossReversibly tries to run a step on the fast path, and reports whether it did. It succeeds only if there is
// no residue to restore or to save.
func (m *migration) crossReversibly(s *step, dir Direction) bool {
	if !s.moves || m.doc != nil || (m.memo != nil && m.memo.lossy) || m.remains.has(s.from) {
		return false
	}

	table := m.chain.reversibleSplice(s, m.at, dir)

	ok := m.splice(table, m.at.next(dir))
	if !ok && table != nil && m.memo != nil {
		*m.memo = Memo{lossy: true}
	}

	return ok
}
