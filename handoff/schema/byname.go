package schema

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/segue-cluster/segue/internal/wire"
)

// A cursor is a position in a shape. It links to the enclosing structs, lists, maps and pointers, because the
// shape of a recursive type refers back to one of them (formBack).
type cursor struct {
	n     *node
	outer *cursor
}

// enter returns the cursor of part, a field or element of the shape at c. It resolves a reference to an enclosing
// shape.
func (c cursor) enter(part *node) cursor {
	if part.form != formBack {
		return cursor{part, &c}
	}

	for i := 1; i < part.size && c.outer != nil; i++ {
		c = *c.outer
	}

	return c
}

// value moves past any pointers, which do not show in the encoding.
func (c cursor) value() cursor {
	for range wire.MaxDepth { // a pointer type may point to itself
		if c.n.form != formPointer {
			break
		}

		c = c.enter(c.n.elem)
	}

	return c
}

func (c cursor) field(name string) (cursor, bool) {
	f, ok := c.n.fields[name]
	if !ok {
		return cursor{}, false
	}

	return c.enter(f.Shape.n), true
}

// carries reports whether [carry] can convert between two shapes. It does not examine the fields of structs.
func carries(from, to cursor) bool {
	for range wire.MaxDepth { // a list or map may contain itself
		from, to = from.value(), to.value()
		a, b := from.n, to.n

		switch {
		case isNumber(a) && isNumber(b):
			return true
		case a.form != b.form || a.scalar != b.scalar || a.size != b.size || !alike(a.key, b.key):
			return false
		case a.scalar == string(wire.FamilyCodec):
			return alike(a, b)
		case a.elem == nil:
			return true
		}

		from, to = from.enter(a.elem), to.enter(b.elem)
	}

	return true
}

// isNumber reports whether n is encoded as a plain number.
func isNumber(n *node) bool {
	_, ok := spanOfShape(Shape{n})

	return ok && n.scalar == scalarName(n.typ)
}

// carry converts an encoded value between two shapes by matching field names. It returns nil if the target shape
// cannot hold the value.
func carry(b []byte, from, to cursor) ([]byte, error) {
	if isNil(b) || !carries(from, to) {
		return nil, nil
	}

	from, to = from.value(), to.value()
	element := func(b []byte) ([]byte, error) { return carryOrZero(b, from.enter(from.n.elem), to.enter(to.n.elem)) }

	switch {
	case from.n.form == formStruct:
		return carryFields(b, from, to)
	case from.n.form == formMap:
		return overMap(b, element)
	case from.n.form == formList, from.n.form == formArray:
		return overList(b, element)
	case from.n.scalar == string(wire.FamilyOneOf):
		return carryVariant(b, from, to)
	case from.n.scalar != to.n.scalar:
		return carryNumber(b, from.n.typ, to.n.typ)
	}

	return b, nil
}

// carryOrZero is like carry, but returns an encoded zero value instead of nil. It is for values that cannot be
// left out, such as list elements.
func carryOrZero(b []byte, from, to cursor) ([]byte, error) {
	b, err := carry(b, from, to)

	switch {
	case b != nil || err != nil:
		return b, err
	case to.n.form == formStruct:
		return wire.JoinMap(nil, nil), nil
	case to.n.typ == nil:
		return []byte{0xc0}, nil
	}

	return marshal(reflect.New(to.n.typ).Interface())
}

func carryFields(b []byte, from, to cursor) ([]byte, error) {
	fields, err := wire.SplitMap(b, nil)
	if err != nil {
		return nil, classify(err)
	}

	kept := fields[:0]

	for _, f := range fields {
		older, known := from.field(string(f.Name))
		if !known {
			return nil, failure(ClassDecode, fmt.Errorf("unknown field %s", bounded(f.Name)))
		}

		newer, stays := to.field(string(f.Name))
		if !stays {
			continue
		}

		f.Value, err = carry(f.Value, older, newer)
		if err != nil {
			return nil, at(string(f.Name), err)
		}

		if f.Value != nil {
			kept = append(kept, f)
		}
	}

	return wire.JoinMap(make([]byte, 0, len(b)), withAddedMaps(kept, from, to)), nil
}

// withAddedMaps adds an empty map for each map field that is new in the target struct, including those in new
// nested structs. Such a map would otherwise decode as nil, and a write to it would panic.
func withAddedMaps(fields []wire.Field, from, to cursor) []wire.Field {
	for name := range to.n.fields {
		newer, _ := to.field(name)

		switch older, known := from.field(name); {
		case known && carries(older, newer):
		case newer.n.form == formMap, newer.n.form == formStruct:
			inner := withAddedMaps(nil, cursor{n: &node{}}, newer)
			fields = append(fields, wire.Field{Name: []byte(name), Value: wire.JoinMap(nil, inner)})
		}
	}

	wire.SortFields(fields)

	return fields
}

// carryVariant converts an interface value (see [Variants]), which is encoded as a list of two elements: the name
// of its concrete type, and the value.
func carryVariant(b []byte, from, to cursor) ([]byte, error) {
	parts, err := wire.SplitList(b)
	if err != nil || len(parts) != 2 {
		return nil, failure(ClassDecode, cmp.Or(err, fmt.Errorf("a variant has %d parts, want 2", len(parts))))
	}

	var name string
	if err := unmarshal(parts[0], &name, wire.TransferLimits()); err != nil {
		return nil, err
	}

	older, known := from.field(name)
	newer, stays := to.field(name)

	if !known || !stays {
		return nil, nil
	}

	parts[1], err = carryOrZero(parts[1], older, newer)
	if err != nil {
		return nil, at(name, err)
	}

	return wire.JoinList(nil, parts), nil
}

// carryNumber converts a number between two types. It may round if the target is a float. It returns nil if the
// number overflows a float, or does not fit an integer exactly.
func carryNumber(b []byte, from, to reflect.Type) ([]byte, error) {
	older := reflect.New(from)
	if err := unmarshal(b, older.Interface(), wire.TransferLimits()); err != nil {
		return nil, err
	}

	if spanOf(from).float && spanOf(to).float && to.OverflowFloat(older.Elem().Float()) {
		return nil, nil
	}

	newer := reflect.New(to)
	newer.Elem().Set(older.Elem().Convert(to))

	negative := func(v reflect.Value) bool { return v.Elem().Convert(reflect.TypeFor[float64]()).Float() < 0 }
	if !spanOf(to).float && (!newer.Elem().Convert(from).Equal(older.Elem()) || negative(older) != negative(newer)) {
		return nil, nil
	}

	return marshal(newer.Interface())
}

// A nameComparison describes what [carry] does between two shapes.
type nameComparison struct {
	lost, other []string
	seen        map[[2]*node]bool
}

func compareByName(from, to *node) *nameComparison {
	d := &nameComparison{seen: map[[2]*node]bool{}}
	d.compare("", cursor{n: from}, cursor{n: to})

	return d
}

func (d *nameComparison) lines() []string { return slices.Concat(d.lost, d.other) }

func (d *nameComparison) compare(path string, from, to cursor) {
	name := cmp.Or(strings.TrimPrefix(path, "."), "the value")
	if !carries(from, to) {
		d.lost = append(d.lost, fmt.Sprintf("dropped %s, whose type changed from %s to %s", name, Shape{from.n}, Shape{to.n}))

		return
	}

	from, to = from.value(), to.value()

	pair := [2]*node{from.n, to.n}
	if d.seen[pair] {
		return
	}

	d.seen[pair] = true

	switch a, b := from.n, to.n; {
	case a.elem != nil:
		d.compare(path+"[]", from.enter(a.elem), to.enter(b.elem))
	case a.scalar == b.scalar:
		d.compareFields(path, from, to)
	case (spanOf(b.typ).float && !spanOf(a.typ).float) || spanOf(b.typ).holds(spanOf(a.typ)):
		d.other = append(d.other, fmt.Sprintf("converted %s from %s to %s", name, a.scalar, b.scalar))
	default:
		d.lost = append(d.lost, fmt.Sprintf("converted %s from %s to %s, and dropped the values that do not fit", name, a.scalar, b.scalar))
	}
}

func (d *nameComparison) compareFields(path string, from, to cursor) {
	for _, name := range slices.Sorted(maps.Keys(from.n.fields)) {
		older, _ := from.field(name)
		if newer, ok := to.field(name); ok {
			d.compare(path+"."+name, older, newer)
		} else {
			d.lost = append(d.lost, "dropped "+strings.TrimPrefix(path+"."+name, "."))
		}
	}

	for _, name := range slices.Sorted(maps.Keys(to.n.fields)) {
		if _, ok := from.n.fields[name]; !ok {
			d.other = append(d.other, "added "+strings.TrimPrefix(path+"."+name, "."))
		}
	}
}
