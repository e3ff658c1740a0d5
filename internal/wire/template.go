package wire

import (
	"bytes"
	"math"
	"reflect"
	"sync"
)

// A template is the precomputed encoding of a struct with a fixed layout, meaning only scalars and nested structs
// of scalars. It has a slot for each scalar, which refers to a field of the template's own scratch struct.
// Encoding or decoding thus costs one copy to or from that struct instead of a traversal by reflection.
//
// A template handles the common case only. If a field with omitempty is set, or the input has another layout or is
// malformed, the caller falls back to the general traversal of the type's [plan], which also reports errors.
type template struct {
	value   reflect.Value
	slots   []slot
	omitted []slot // fields with omitempty
	tail    []byte // the constant bytes after the last slot

	// The smallest values of the corresponding [Limits] that accept this encoding.
	depth, values, elements, key int
}

type slot struct {
	prefix []byte // the constant bytes before the value: msgpack map headers, the key, a byte array's header
	plan   *plan
	field  reflect.Value
	array  []byte // the memory of a byte array
}

// A template is faster than a traversal for a struct with enough scalars that is cheap to copy.
const (
	minSlots    = 4
	maxTemplate = 1024 // the largest size of the struct in memory, in bytes
)

// templates pools the templates of one type, since each can serve only one goroutine at a time.
type templates struct {
	pool sync.Pool
	// partial is set if some field, such as a mutex, is not encoded. In an application's value, another goroutine
	// may be using that field, so encode must not copy the struct.
	partial bool
}

// newTemplates returns nil if the values of a type have no fixed layout.
func newTemplates(p *plan) *templates {
	ts := &templates{pool: sync.Pool{New: func() any { return newTemplate(p) }}}
	if p.op != opStruct || p.size > maxTemplate || !ts.admit(p) {
		return nil
	}

	if t := newTemplate(p); len(t.slots) < minSlots || t.depth > MaxDepth {
		return nil
	}

	return ts
}

func (ts *templates) admit(p *plan) bool {
	ts.partial = ts.partial || p.part

	for i := range p.fields {
		if !ts.admit(p.fields[i].plan) {
			return false
		}
	}

	return p.op == opStruct || p.op <= opByteArray
}

func newTemplate(p *plan) *template {
	t := &template{value: reflect.New(p.typ).Elem()}
	t.add(p, t.value, 1)

	return t
}

func (t *template) add(p *plan, v reflect.Value, depth int) {
	t.values++

	if p.op != opStruct {
		s := slot{prefix: t.tail, plan: p, field: v}
		if p.op == opByteArray {
			s.prefix, s.array = appendSized(s.prefix, codeBin8, true, p.length), v.Bytes()
		}

		t.slots, t.tail = append(t.slots, s), nil

		return
	}

	var written []*field

	for i := range p.fields {
		if f := &p.fields[i]; f.omit {
			t.omitted = append(t.omitted, slot{plan: f.plan, field: f.in(v)})
		} else {
			written = append(written, f)
		}
	}

	t.tail = appendMapHead(t.tail, len(written))
	t.depth, t.elements = max(t.depth, depth), max(t.elements, len(written))

	for _, f := range written {
		t.tail = append(t.tail, f.key...)
		t.values, t.key = t.values+1, max(t.key, len(f.name))
		t.add(f.plan, f.in(v), depth+1)
	}
}

func (ts *templates) put(t *template) {
	t.value.SetZero()
	ts.pool.Put(t)
}

// encode appends v to the output of e. If it reports false, the output is unchanged.
func (ts *templates) encode(e *encoder, v reflect.Value) bool {
	if ts == nil || (ts.partial && e.anyText) {
		return false
	}

	t := ts.pool.Get().(*template)
	defer ts.put(t)

	t.value.Set(v)

	for i := range t.omitted {
		if s := &t.omitted[i]; !isEmpty(s.plan, s.field) {
			return false
		}
	}

	start := len(e.out)
	e.limit = start + MaxRecord

	for i := range t.slots {
		if t.slots[i].encode(e) != nil {
			e.out = e.out[:start]

			return false
		}
	}

	e.out = append(e.out, t.tail...)

	return true
}

func (s *slot) encode(e *encoder) error {
	e.out = append(e.out, s.prefix...)

	switch s.plan.op { //nolint:exhaustive // other types take the general path below
	case opUint:
		if x := s.field.Uint(); x <= math.MaxInt8 {
			return e.WriteByte(byte(x))
		}
	case opString:
		return e.text(s.field.String())
	case opByteArray:
		e.out = append(e.out, s.array...)

		return nil
	}

	return e.value(s.plan, s.field, 0)
}

// decode reads all input of d, which need not have passed [Scan], into the zero value v. If it reports false, v is
// unchanged.
func (ts *templates) decode(d *decoder, v reflect.Value) bool {
	if ts == nil {
		return false
	}

	t, l := ts.pool.Get().(*template), &d.limits
	defer ts.put(t)

	if len(d.b) > l.Bytes || t.depth > l.Depth || t.values > l.Values || t.elements > l.Elements || t.key > l.Key {
		return false
	}

	for i := range t.slots {
		if !t.slots[i].decode(d) {
			return false
		}
	}

	if !bytes.Equal(d.b[d.pos:], t.tail) {
		return false
	}

	v.Set(t.value)

	return true
}

func (s *slot) decode(d *decoder) bool {
	rest, ok := bytes.CutPrefix(d.b[d.pos:], s.prefix)
	if !ok || len(rest) < max(len(s.array), 1) {
		return false
	}

	d.pos += len(s.prefix)

	switch op := s.plan.op; {
	case op == opByteArray:
		d.pos += copy(s.array, rest)
	case op == opUint && rest[0] <= math.MaxInt8:
		s.field.SetUint(uint64(rest[0]))
		d.pos++
	case op == opString && rest[0] == codeEmptyString:
		d.pos++
	default:
		h, ok := readHead(rest)

		return ok && h.n <= len(rest)-h.size && d.value(s.plan, s.field) == nil
	}

	return true
}
