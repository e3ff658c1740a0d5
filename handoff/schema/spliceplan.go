package schema

import (
	"slices"

	"github.com/segue-cluster/segue/internal/wire"
)

// spliceable reports whether ops can be part of a [splice]: a precomputed table that says where each output field
// comes from, and so converts a state in one pass.
func spliceable(ops []Op) bool {
	for _, o := range ops {
		switch o := o.(type) {
		case *op:
			if !o.moves && o.converts == nil {
				return false
			}
		case *inside:
			if !spliceable(o.ops) {
				return false
			}
		default:
			return false
		}
	}

	return true
}

// spliceOf returns the table for the steps between two versions, nil if there is
// none.
func (c *chain) spliceOf(from, to Version) *splice {
	key := [2]Version{from, to}
	if s, ok := c.splices.Load(key); ok {
		return s.(*splice)
	}

	dir := Up
	if to < from {
		dir = Down
	}

	var ops []Op
	for v := from; v != to; v = v.next(dir) {
		ops = appendInOrder(ops, c.stepFrom(min(v, v.next(dir))).ops, dir)
	}

	s, _ := c.splices.LoadOrStore(key, c.newSplice(c.at(from).slots, c.at(to).slots, ops, dir))

	return s.(*splice)
}

// appendInOrder appends ops in the order in which they run in a direction.
func appendInOrder(dst, ops []Op, dir Direction) []Op {
	dst = append(dst, ops...)
	if dir == Down {
		slices.Reverse(dst[len(dst)-len(ops):])
	}

	return dst
}

// A trace is what the ops have done to one value so far.
type trace struct {
	part

	inside []Op // ops on the structs nested in the value
	used   bool // the value ends up in an output field
}

// A tracer finds out where ops move each value, by running them on a document that has a unique mark in place of
// each value.
type tracer struct {
	doc    Doc
	traces map[*byte]*trace
}

func (t *tracer) mark(p part) []byte {
	mark := make([]byte, 1)
	t.traces[&mark[0]] = &trace{part: p}

	return mark
}

// of returns the trace of a field, nil if it is absent.
func (t *tracer) of(field string) *trace {
	i := t.doc.index(field)
	if i < 0 {
		return nil
	}

	f := &t.doc.fields[i]
	if t.traces[&f.Value[0]] == nil { // not a mark, so this is the default of a field that an op added
		f.Value = t.mark(part{from: -1, def: f.Value})
	}

	return t.traces[&f.Value[0]]
}

// apply traces one op. It reports false if a splice cannot combine the op with the preceding ones.
func (t *tracer) apply(o Op, dir Direction) bool {
	if in, ok := o.(*inside); ok {
		v := t.of(in.field)
		if v == nil || v.from < 0 || v.converts != nil {
			return false
		}

		v.form, v.inside = in.form, appendInOrder(v.inside, in.ops, dir)

		return true
	}

	own, ok := o.(*op)
	if !ok || own.converts == nil {
		return runOps(&Ctx{}, &t.doc, []Op{o}, dir) == nil
	}

	v := t.of(own.field)
	if v == nil || v.inside != nil {
		return false
	}

	v.converts = append(v.converts, own.converts[dir])

	return true
}

// newSplice returns the table that applies ops, in the given order, to a struct with the fields older and yields
// one with the fields newer. It returns nil if no table can express the ops.
func (c *chain) newSplice(older, newer []slot, ops []Op, dir Direction) *splice {
	long := func(s slot) bool { return len(s.name) > c.inner.Key }
	if len(older) > maxSplice || slices.ContainsFunc(older, long) || slices.ContainsFunc(newer, long) {
		return nil
	}

	s := &splice{keys: make([][]byte, len(older)), parts: make([]part, len(newer)), slots: newer, size: 2, plain: true}
	t := &tracer{traces: map[*byte]*trace{}}

	for i := range older {
		s.keys[i] = older[i].key
		t.doc.fields = append(t.doc.fields, wire.Field{Name: []byte(older[i].name), Value: t.mark(part{from: i})})
	}

	for _, o := range ops {
		if !t.apply(o, dir) {
			return nil
		}
	}

	for k := range newer {
		v := t.of(newer[k].name)
		if v == nil {
			return nil
		}

		if v.inside != nil {
			v.inner = c.innerSplice(older[v.from].inner, newer[k].inner, v.inside, dir)
			if v.inner == nil {
				return nil
			}
		}

		s.parts[k], v.used = v.part, true
		s.size += len(newer[k].key) + len(v.def)
		s.plain = s.plain && v.converts == nil && v.inner == nil
	}

	for _, v := range t.traces {
		// This value is converted and later dropped. A splice would skip the conversion, and so hide its errors.
		if !v.used && (v.converts != nil || v.inside != nil) {
			return nil
		}
	}

	return s
}

// innerSplice is newSplice for the structs that a field holds.
func (c *chain) innerSplice(older, newer *layout, ops []Op, dir Direction) *splice {
	for older != nil && newer != nil && older.form == newer.form {
		if older.form == formStruct {
			return c.newSplice(older.slots, newer.slots, ops, dir)
		}

		older, newer = older.elem, newer.elem
	}

	return nil
}
