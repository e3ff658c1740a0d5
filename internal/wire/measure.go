package wire

import (
	"math"
	"reflect"
	"runtime"
)

const (
	// Cycle detection records the enclosing values only from this depth on. A cycle nests without end and so is
	// still found, while most values are shallower and avoid the cost.
	trackedDepth = 8
	// The number of values that Check samples to estimate a size.
	checkSample = 200
)

// Check reports whether the state that v points to can be transferred, without encoding it.
// The error is of class [Depth] for a cycle or excessive nesting, [TooLarge] over [MaxState],
// and [Budget] if more than budget values would have to be visited. The entries of a
// [Container] travel separately and are measured separately. A value whose type is not
// recursive is only traversed if a sample suggests that it is near the size limit.
func Check(v any, budget int) error {
	rv := reflect.ValueOf(v).Elem()

	p, err := planOf(rv.Type())
	if err != nil {
		return err
	}

	if !p.recursive {
		if Weigh(v, checkSample) < MaxState/4 {
			return nil
		}
	}

	m := meter{limit: MaxState, budget: budget, sections: true}

	return m.value(p, rv, 0)
}

// Recursive reports whether a value of type t can contain a cycle.
func Recursive(t reflect.Type) bool {
	p, err := planOf(t)

	return err == nil && p.recursive
}

// reachesCycle reports whether p is or contains a type that contains itself. The map is true
// for the ancestors of p, and false for types that are known to reach no cycle.
func (p *plan) reachesCycle(open map[*plan]bool) bool {
	if ancestor, seen := open[p]; seen || p == nil {
		return ancestor
	}

	open[p] = true

	for i := range p.fields {
		if p.fields[i].plan.reachesCycle(open) {
			return true
		}
	}

	for _, variant := range p.variants {
		if variant.reachesCycle(open) {
			return true
		}
	}

	open[p] = p.key.reachesCycle(open) || p.elem.reachesCycle(open)

	return open[p]
}

// measure returns the encoded size of a value, or why [AppendState] must refuse it.
func measure(p *plan, v reflect.Value) (int, error) {
	m := meter{limit: MaxTransfer, budget: math.MaxInt}
	err := m.value(p, v, 0)

	return m.size, err
}

// A meter traverses a value as the encoder does and counts the bytes instead of writing them.
type meter struct {
	size, limit int
	budget      int  // values that may still be visited
	sections    bool // the limit applies to each entry of a Container
	ancestors   map[identity]bool
}

// identity distinguishes values in memory. It includes the type's plan, because a struct shares its address with
// its first field.
type identity struct {
	plan *plan
	at   uintptr
}

func (m *meter) add(n int) error {
	if n > m.limit-m.size {
		return tooLong(m.limit)
	}

	m.size += n

	return nil
}

func (m *meter) value(p *plan, v reflect.Value, depth int) error {
	m.budget--
	if m.budget < 0 {
		return refuse(Budget, -1, "the value was not traversed completely")
	}

	switch p.op {
	case opString:
		return m.add(stringSize(v.Len()))
	case opBytes, opByteArray:
		return m.add(1 + stringSize(v.Len()))
	case opPointer:
		if !v.IsNil() {
			return m.value(p.elem, v.Elem(), depth)
		}

		return m.add(1)
	case opContainer:
		if m.sections && depth == 1 {
			return m.section(p.elem, held(v), depth)
		}

		return m.value(p.elem, held(v), depth)
	case opSlice, opArray, opMap, opStruct, opOpaque, opCodec, opUnion:
		return m.container(p, v, depth)
	case opBool, opInt, opUint, opFloat32, opFloat64, opTime:
	}

	return m.scalar(p, v)
}

func (m *meter) scalar(p *plan, v reflect.Value) error {
	e := getEncoder()
	defer putEncoder(e)

	e.out, e.anyText = e.out[:0], true
	if err := e.value(p, v, 0); err != nil {
		return err
	}

	return m.add(len(e.out))
}

// custom measures what an interface holds or a codec returns.
func (m *meter) custom(p *plan, v reflect.Value, depth int) error {
	switch {
	case p.op == opUnion && v.IsNil():
		return m.add(1)
	case p.op == opUnion:
		name, err := p.custom.Variant(v)
		if err != nil {
			return err
		}

		m.size += 1 + stringSize(len(name))

		return m.value(p.variants[name], Addressable(v.Elem()), depth)
	case m.sections: // set by Check, which may run under a lock: estimate instead of calling the application's codec
		s := scales{left: checkSample}

		return m.add(s.memory(v))
	}

	s, err := p.custom.Encode(v)
	if err != nil {
		return err
	}

	m.size++

	return m.value(p.elem, s, depth)
}

// stringSize is at least the encoded size of a string of n bytes.
func stringSize(n int) int { return headSize(n) + n }

// headSize is at least the size of the header of a string, list or map of length n.
func headSize(n int) int {
	switch {
	case n < 1<<4:
		return 1
	case n < 1<<16:
		return 3
	}

	return 5
}

func (m *meter) container(p *plan, v reflect.Value, depth int) error {
	if depth == MaxStateDepth {
		return refuse(Depth, -1, "lists, maps and structs are nested more than %d deep", MaxStateDepth)
	}

	if depth < trackedDepth {
		return m.children(p, v, depth+1)
	}

	id := identity{p, v.Addr().Pointer()}
	if p.op == opMap {
		id.at = v.Pointer() // use the map's own address, since v may be a temporary copy of the reference
	}

	if m.ancestors[id] {
		return refuse(Depth, -1, "a %v contains itself; replace the back reference with a key or an index, "+
			"or tag it `msgpack:\"-\"` and rebuild it in schema.AfterLoad", p.typ)
	}

	if m.ancestors == nil {
		m.ancestors = map[identity]bool{}
	}

	m.ancestors[id] = true

	defer runtime.KeepAlive(v) // keep the address of a temporary copy from being reused
	defer delete(m.ancestors, id)

	return m.children(p, v, depth+1)
}

func (m *meter) children(p *plan, v reflect.Value, depth int) error {
	if p.custom != nil {
		return m.custom(p, v, depth)
	}

	if p.op == opStruct {
		return m.structure(p, v, depth)
	}

	n := v.Len()
	if err := m.add(headSize(n)); err != nil {
		return err
	}

	if p.op == opMap {
		return m.entries(p, v, depth, func() {})
	}

	for i := range n {
		if err := m.value(p.elem, v.Index(i), depth); err != nil {
			return under(index(i), err)
		}
	}

	return nil
}

func (m *meter) structure(p *plan, v reflect.Value, depth int) error {
	size := headSize(len(p.fields))

	for i := range p.fields {
		f := &p.fields[i]
		if f.omit && isEmpty(f.plan, f.in(v)) {
			continue
		}

		size += len(f.key)

		if err := m.value(f.plan, f.in(v), depth); err != nil {
			return under(f.goName, err)
		}
	}

	return m.add(size)
}

// section checks the entries of a Container without adding them to the size.
func (m *meter) section(p *plan, v reflect.Value, depth int) error {
	if !Recursive(p.typ) {
		return nil
	}

	size := m.size

	return m.entries(p, v, depth+1, func() { m.size = size })
}

// entries traverses a map and calls after once for each entry.
func (m *meter) entries(p *plan, v reflect.Value, depth int, after func()) error {
	key, elem := p.key.get(), p.elem.get()
	defer p.key.put(key)
	defer p.elem.put(elem)

	for key.iter.Reset(v); key.iter.Next(); after() {
		key.v.SetIterKey(&key.iter)
		elem.v.SetIterValue(&key.iter)

		if p.key.composite() {
			m.size += headSize(MaxState)
		}

		err := m.value(p.key, key.v, depth)
		if err == nil {
			err = m.value(p.elem, elem.v, depth)
		}

		if err != nil {
			return under("[]", err)
		}
	}

	return nil
}
