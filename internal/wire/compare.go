package wire

import (
	"bytes"
	"math"
	"reflect"
)

// Compare returns the first difference between the value that original points to and its decoded copy, as an
// *[Error] of class [Changed]. Unlike a comparison of encodings, it detects shared pointers and maps that became
// copies, and empty maps that became nil. Fields that are not encoded are ignored. The original must be encodable.
func Compare(original, decoded any) error {
	a := reflect.ValueOf(original).Elem()

	p, err := planOf(a.Type())
	if err != nil {
		return err
	}

	c := comparer{seen: map[identity]sighting{}}

	return c.value(p, a, reflect.ValueOf(decoded).Elem())
}

type comparer struct {
	seen    map[identity]sighting
	field   string // the name of the struct field being compared, for errors
	pointed bool   // a pointer leads to the next value
}

// A sighting is the first visit to memory that can be shared.
type sighting struct {
	original, decoded reflect.Value // pointers or maps, kept alive so that their addresses are not reused
	field             string
	referenced        bool // see [comparer.alias]
}

func changed(format string, args ...any) error { return refuse(Changed, -1, format, args...) }

// alias checks that references which are equal in the original are equal in the copy. Slices may share an array, so one of two
// sightings must come from a pointer or be that of a map.
func (c *comparer) alias(p *plan, a, b reflect.Value) error {
	id, referenced := identity{p, a.Pointer()}, c.pointed || a.Kind() == reflect.Map
	c.pointed = false

	first, ok := c.seen[id]
	if !ok {
		c.seen[id] = sighting{a, b, c.field, referenced}
	} else if (referenced || first.referenced) && first.decoded.Pointer() != b.Pointer() {
		return changed("a %v is shared with field %s and would become a copy; store a key instead, or relink it in schema.AfterLoad",
			a.Type(), first.field)
	}

	return nil
}

func (c *comparer) value(p *plan, a, b reflect.Value) error {
	if p.pointee && p.size > 0 { // track all values of a type that is pointed to, even fields and slice elements
		if err := c.alias(p, a.Addr(), b.Addr()); err != nil {
			return err
		}
	}

	var same bool

	switch p.op {
	case opBool, opInt, opUint, opString:
		same = a.Equal(b)
	case opFloat32, opFloat64:
		same = a.Float() == b.Float() || (math.IsNaN(a.Float()) && math.IsNaN(b.Float()))
	case opBytes, opByteArray:
		same = bytes.Equal(a.Bytes(), b.Bytes())
	case opTime:
		same = timeIn(a).Equal(timeIn(b))
	case opPointer, opUnion:
		return c.indirect(p, a, b)
	case opSlice, opArray:
		return c.list(p, a, b)
	case opMap:
		return c.mapping(p, a, b)
	case opContainer:
		return c.entries(p.elem, held(a), held(b))
	case opStruct:
		return c.structure(p, a, b)
	case opOpaque, opCodec:
		same = sameCustom(a, b)
	}

	if !same {
		return changed("the %v would change its value", p.typ)
	}

	return nil
}

// sameCustom compares two values of a type with a custom encoding, by its Equal method if it has one and by their
// encodings otherwise. It does not compare fields, since unexported ones may legitimately differ.
func sameCustom(a, b reflect.Value) (same bool) {
	if m := a.Addr().MethodByName("Equal"); m.IsValid() {
		for _, arg := range [...]reflect.Value{b, b.Addr()} {
			if t := m.Type(); t.NumIn() != 1 || t.In(0) != arg.Type() || t.NumOut() != 1 || t.Out(0).Kind() != reflect.Bool {
				continue
			}

			err := contain(a.Type(), func() error {
				same = m.Call([]reflect.Value{arg})[0].Bool()

				return nil
			})
			if err == nil {
				return same
			}
		}
	}

	x, errX := AppendState(nil, a.Addr().Interface())
	y, errY := AppendState(nil, b.Addr().Interface())

	return errX == nil && errY == nil && bytes.Equal(x, y)
}

func (c *comparer) indirect(p *plan, a, b reflect.Value) error {
	switch {
	case a.IsNil() && b.IsNil():
		return nil
	case a.IsNil() || b.IsNil() || a.Elem().Type() != b.Elem().Type():
		return changed("the %v would change its value", p.typ)
	case p.op == opPointer:
		c.pointed = p.elem.size > 0

		return c.value(p.elem, a.Elem(), b.Elem())
	}

	name, err := p.custom.Variant(a)
	if err != nil {
		return err
	}

	return c.value(p.variants[name], Addressable(a.Elem()), Addressable(b.Elem()))
}

func (c *comparer) list(p *plan, a, b reflect.Value) error {
	if a.Len() != b.Len() {
		return changed("the list would change its length")
	}

	for i := range a.Len() {
		if err := c.value(p.elem, a.Index(i), b.Index(i)); err != nil {
			return under(index(i), err)
		}
	}

	return nil
}

func (c *comparer) structure(p *plan, a, b reflect.Value) error {
	for i := range p.fields {
		f := &p.fields[i]
		outer := c.field
		c.field = f.goName

		if err := c.value(f.plan, f.in(a), f.in(b)); err != nil {
			return under(f.goName, err)
		}

		c.field = outer
	}

	return nil
}

func (c *comparer) mapping(p *plan, a, b reflect.Value) error {
	if !a.IsNil() {
		if a.Len() == 0 && b.IsNil() {
			return changed("an empty map would become nil; remove omitempty, or make the map in schema.AfterLoad")
		}

		if err := c.alias(p, a, b); err != nil {
			return err
		}
	}

	return c.entries(p, a, b)
}

func (c *comparer) entries(p *plan, a, b reflect.Value) error {
	if a.Len() != b.Len() {
		return changed("the map would change its size")
	}

	for key, x := range a.Seq2() {
		y := b.MapIndex(key)
		if !y.IsValid() {
			return changed("a key of type %v would no longer be found; use its text as the key", p.key.typ)
		}

		if err := c.value(p.elem, Addressable(x), Addressable(y)); err != nil {
			return under("[]", err)
		}
	}

	return nil
}
