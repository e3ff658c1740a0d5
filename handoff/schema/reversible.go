package schema

import (
	"errors"
	"reflect"
	"slices"

	"github.com/segue-cluster/segue/internal/wire"
)

// A conversion may lose data, so [migration.cross] takes the whole state back to find the residue.
// Most lose nothing. A reversible splice proves that for each value as it converts it, which saves
// the second pass. It fails for a value that does not come back, and cross then takes over.

var errIrreversible = errors.New("the value does not survive the reverse conversion")

// reversibleConverter returns nil unless == on both types tells as much as comparing encodings.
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

// hasFloat reports whether a type that satisfies [wire.Flat] contains a float.
func hasFloat(t reflect.Type) bool {
	switch t.Kind() { //nolint:exhaustive // the others have no parts
	case reflect.Array:
		return hasFloat(t.Elem())
	case reflect.Struct:
		return slices.ContainsFunc(slices.Collect(t.Fields()), func(f reflect.StructField) bool { return hasFloat(f.Type) })
	}

	return t.Kind() == reflect.Float32 || t.Kind() == reflect.Float64
}

// reversibleOps replaces each lossy op by one that fails instead. It reports false if it cannot.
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

// reversibleSplice returns the table for a spliceable step, or nil if it may lose data unnoticed.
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

// omits reports whether the result can lack empty fields, which would come back as nil.
func (s *splice) omits() bool {
	return s != nil && (slices.ContainsFunc(s.slots, func(f slot) bool { return len(f.empties) > 0 }) ||
		slices.ContainsFunc(s.parts, func(p part) bool { return p.inner.omits() }))
}

// crossReversibly takes a step and reports true if that neither restores nor leaves a residue.
func (m *migration) crossReversibly(s *step, dir Direction) bool {
	if !s.moves || m.doc != nil || m.memo != nil || m.remains.has(s.from) {
		return false
	}

	return m.splice(m.chain.reversibleSplice(s, m.at, dir), m.at.next(dir))
}
