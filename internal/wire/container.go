package wire

import (
	"reflect"
)

// A Container is a struct that tracks the changes to a map, and is encoded as that map. Pointers to such structs
// implement it.
type Container interface {
	// Inner gives access to the map. Only packages of this module can name the argument's type, so other code
	// cannot bypass the change tracking.
	Inner(inside Inside) Content
}

// Content gives untracked access to the map in a [Container].
type Content interface {
	// Held returns a pointer to the map, to be read.
	Held() any
	// Hold replaces the container's content with the map that v points to.
	Hold(v any)
}

// Inside is the argument that restricts [Container.Inner] to this module.
type Inside struct{}

// HeldBy returns the type of the map in a container of type t, or nil if t is not a container.
func HeldBy(t reflect.Type) reflect.Type {
	if t.Kind() != reflect.Struct || !reflect.PointerTo(t).Implements(reflect.TypeFor[Container]()) {
		return nil
	}

	return reflect.TypeOf(contentOf(reflect.New(t).Elem()).Held()).Elem()
}

// contentOf returns the Content of the addressable container v.
func contentOf(v reflect.Value) Content {
	return v.Addr().Interface().(Container).Inner(Inside{})
}

// HeldIn returns the settable map in the addressable container v. It reports false if v is not a container.
func HeldIn(v reflect.Value) (reflect.Value, bool) {
	if HeldBy(v.Type()) == nil {
		return reflect.Value{}, false
	}

	return held(v), true
}

// held returns the map in the container v.
func held(v reflect.Value) reflect.Value { return reflect.ValueOf(contentOf(v).Held()).Elem() }

// A Copier makes deep copies of the values of one type. Fields that are not encoded remain shared.
type Copier struct {
	// Plain means that an assignment is already a deep copy.
	Plain bool
	plan  *plan
}

// CopierOf returns the copier of t. A type that cannot be encoded counts as plain, since no state can contain it.
func CopierOf(t reflect.Type) *Copier {
	p, err := planOf(t)

	return &Copier{Plain: err != nil || !p.shares(), plan: p}
}

// Own turns the shallow copy that v points to into a deep copy. A value that cannot be encoded stays shared:
// copying a cycle would overflow the stack and end the program.
func (c *Copier) Own(v any) {
	rv := reflect.ValueOf(v)

	if c.plan.recursive {
		if _, err := measure(c.plan, rv.Elem()); err != nil {
			return
		}
	}

	c.plan.own(rv.Elem())
}

// shares reports whether a shallow copy of the type shares mutable memory with its original.
func (p *plan) shares() bool {
	switch p.op {
	case opBytes, opSlice, opMap, opPointer, opContainer, opOpaque, opCodec, opUnion:
		return true
	case opArray:
		return p.elem.shares()
	case opStruct:
		for i := range p.fields {
			if p.fields[i].plan.shares() {
				return true
			}
		}
	case opBool, opInt, opUint, opFloat32, opFloat64, opString, opByteArray, opTime:
	}

	return false
}

// own is Own for the settable v.
func (p *plan) own(v reflect.Value) {
	switch p.op {
	case opBytes, opSlice:
		if !v.IsNil() {
			list := reflect.MakeSlice(p.typ, v.Len(), v.Len())
			reflect.Copy(list, v)
			v.Set(list)
		}

		p.ownAll(v)
	case opArray:
		p.ownAll(v)
	case opOpaque, opCodec:
		p.ownCustom(v)
	case opUnion:
		p.ownVariant(v)
	case opMap:
		p.ownMap(v)
	case opPointer:
		if !v.IsNil() {
			x := reflect.New(p.elem.typ)
			x.Elem().Set(v.Elem())
			p.elem.own(x.Elem())
			v.Set(x)
		}
	case opContainer:
		x := reflect.New(p.elem.typ)
		x.Elem().Set(held(v))
		p.elem.own(x.Elem())
		v.SetZero()
		contentOf(v).Hold(x.Interface())
	case opStruct:
		for i := range p.fields {
			if f := &p.fields[i]; f.plan.shares() {
				f.plan.own(f.in(v))
			}
		}
	case opBool, opInt, opUint, opFloat32, opFloat64, opString, opByteArray, opTime:
	}
}

func (p *plan) ownAll(v reflect.Value) {
	if p.elem == nil || !p.elem.shares() {
		return
	}

	for i := range v.Len() {
		p.elem.own(v.Index(i))
	}
}

func (p *plan) ownMap(v reflect.Value) {
	if v.IsNil() {
		return
	}

	m := reflect.MakeMapWithSize(p.typ, v.Len())
	elem := reflect.New(p.elem.typ).Elem()

	for iter := v.MapRange(); iter.Next(); {
		elem.SetIterValue(iter)
		p.elem.own(elem)
		m.SetMapIndex(iter.Key(), elem)
	}

	v.Set(m)
}

// ownCustom deep-copies v by encoding and decoding it with its type's codec. If the codec fails, v stays shared,
// and the error surfaces when the state is encoded.
func (p *plan) ownCustom(v reflect.Value) {
	if v.IsZero() {
		return
	}

	s, err := p.custom.Encode(v)
	if err != nil {
		return
	}

	p.elem.own(s)

	if x := reflect.New(p.typ).Elem(); p.custom.Decode(s, x) == nil {
		v.Set(x)
	}
}

func (p *plan) ownVariant(v reflect.Value) {
	if v.IsNil() {
		return
	}

	if name, err := p.custom.Variant(v); err == nil && p.variants[name].shares() {
		x := Addressable(v.Elem())
		p.variants[name].own(x)
		v.Set(x)
	}
}
