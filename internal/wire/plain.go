package wire

import (
	"cmp"
	"reflect"
	"slices"
)

// Plain reports whether type t is not recursive and consists only of booleans, numbers, text, times, lists, maps
// and structs whose fields are all encoded. Encoding or decoding such a value runs no application code.
func Plain(t reflect.Type) bool {
	p, err := planOf(t)

	return err == nil && !p.recursive && p.plain()
}

func (p *plan) plain() bool {
	switch p.op {
	case opBool, opInt, opUint, opFloat32, opFloat64, opString, opBytes, opByteArray, opTime:
		return true
	case opSlice, opArray:
		return p.elem.plain()
	case opMap:
		return p.key.plain() && p.elem.plain()
	case opStruct:
		return !p.part && !slices.ContainsFunc(p.fields, func(f field) bool { return !f.plan.plain() })
	case opPointer, opContainer, opOpaque, opCodec, opUnion:
	}

	return false
}

// A Census counts the allocations and bytes of a value of a [Plain] type. It can be reused, but not concurrently.
type Census struct {
	Objects int // allocations of the value last passed to Take
	Text    int // bytes in its strings and byte slices

	left  int // values that may still be visited
	spans []memorySpan
}

type memorySpan struct{ start, end uintptr }

// Take counts the value that v points to, and reports whether its decoded copy could replace it.
// That is false if two of its lists or maps share memory, if omitempty would change a field, or if
// it has more values than the limit. It ignores capacities and the monotonic readings of times.
func (c *Census) Take(v any, limit int) bool {
	root := reflect.ValueOf(v)

	p, err := planOf(root.Type().Elem())
	if err != nil {
		return false
	}

	*c = Census{left: limit, spans: c.spans[:0]}
	c.allocation(root.Pointer(), p.size) // include *v in the overlap check: a slice may point into one of its arrays

	if !c.value(p, root.Elem(), false) {
		return false
	}

	slices.SortFunc(c.spans, func(a, b memorySpan) int { return cmp.Compare(a.start, b.start) })

	for i := 1; i < len(c.spans); i++ {
		if c.spans[i].start < c.spans[i-1].end {
			return false
		}
	}

	return true
}

func (c *Census) allocation(start uintptr, size int) {
	if size > 0 {
		c.Objects++
		c.spans = append(c.spans, memorySpan{start, start + uintptr(size)})
	}
}

// value counts v, and returns false under the conditions of [Census.Take]. The flag optional means that v is, or
// is part of, a field with omitempty.
func (c *Census) value(p *plan, v reflect.Value, optional bool) bool {
	c.left--

	switch p.op {
	case opBool, opInt, opUint, opTime:
	case opFloat32, opFloat64:
		if optional && v.Float() == 0 && 1/v.Float() < 0 { // negative zero would be omitted and lose its sign
			return false
		}
	case opByteArray:
		c.Text += p.length
	case opString:
		c.Objects += min(v.Len(), 1)
		c.Text += v.Len()
	case opBytes, opSlice, opMap:
		return v.IsNil() || ((v.Len() > 0 || !optional) && c.collection(p, v))
	case opArray:
		return c.elements(p, v, optional)
	case opStruct:
		for i := range p.fields {
			if f := &p.fields[i]; !c.value(f.plan, f.in(v), optional || f.omit) {
				return false
			}
		}
	case opPointer, opContainer, opOpaque, opCodec, opUnion:
		return false
	}

	return c.left >= 0
}

func (c *Census) collection(p *plan, v reflect.Value) bool {
	if p.op == opMap {
		c.allocation(v.Pointer(), 1)
		c.Objects += min(v.Len(), 1) // a non-empty map has another allocation for its entries

		return c.entries(p, v)
	}

	c.allocation(v.Pointer(), v.Cap()*int(p.typ.Elem().Size()))

	if p.op == opBytes {
		c.Text += v.Len()

		return true
	}

	return c.elements(p, v, false)
}

func (c *Census) elements(p *plan, v reflect.Value, optional bool) bool {
	for i := range v.Len() {
		if v.Len()-i > c.left || !c.value(p.elem, v.Index(i), optional) {
			return false
		}
	}

	return true
}

func (c *Census) entries(p *plan, v reflect.Value) bool {
	key, elem := p.key.get(), p.elem.get()
	defer p.key.put(key)
	defer p.elem.put(elem)

	for key.iter.Reset(v); key.iter.Next(); {
		key.v.SetIterKey(&key.iter)
		elem.v.SetIterValue(&key.iter)

		if !c.value(p.key, key.v, false) || !c.value(p.elem, elem.v, false) {
			return false
		}
	}

	return true
}
