package wire

import (
	"reflect"
	"slices"
)

// Exact reports whether the value that v points to is certain to decode, and to equal its decoded copy. It visits only the
// parts whose types leave that in doubt, and most types have none. The value must be encodable.
func Exact(v any) bool {
	root := reflect.ValueOf(v).Elem()

	var refs references

	p, err := planOf(root.Type())
	if err != nil || !refs.collect(p, root) {
		return false
	}

	slices.Sort(refs)

	return len(slices.Compact(refs)) == len(refs)
}

// references lists the maps and the possible targets of pointers in a value. Each is an address combined with its type's ID, since a
// struct and its first field have the same address. A collision only makes [Exact] report false.
type references []uint64

func (r *references) add(p *plan, at uintptr) { *r = append(*r, uint64(at)^uint64(p.id)<<48) }

// collect adds the references in v. It reports false if v has a custom encoding, or an empty map that would be omitted.
func (r *references) collect(p *plan, v reflect.Value) bool {
	if !p.doubtful {
		return true
	}

	switch {
	case !p.shareable():
	case p.op == opMap && !v.IsNil():
		r.add(p, v.Pointer())
	case p.pointee && v.CanAddr():
		r.add(p, v.UnsafeAddr())
	}

	exact := true

	switch p.op {
	case opPointer:
		return v.IsNil() || r.collect(p.elem, v.Elem())
	case opUnion:
		return v.IsNil() || r.collect(p.variants[p.custom.names[v.Elem().Type()]], v.Elem())
	case opContainer:
		return r.collect(p.elem, held(Addressable(v)))
	case opSlice, opArray:
		for i := 0; exact && i < v.Len(); i++ {
			exact = r.collect(p.elem, v.Index(i))
		}
	case opMap:
		return v.Len() == 0 || (!p.key.doubtful && !p.elem.doubtful) || r.collectEntries(p, v)
	case opStruct:
		for i := 0; exact && i < len(p.fields); i++ {
			f := &p.fields[i]
			exact = (!f.omitsMap() || f.in(v).IsNil() || f.in(v).Len() > 0) && (!f.plan.doubtful || r.collect(f.plan, f.in(v)))
		}
	case opOpaque, opCodec:
		return false
	case opBool, opInt, opUint, opFloat32, opFloat64, opString, opBytes, opByteArray, opTime:
	}

	return exact
}

func (r *references) collectEntries(p *plan, v reflect.Value) bool {
	exact := !p.key.doubtful || !p.key.reaches((*plan).customized, map[*plan]bool{})

	for iter := v.MapRange(); exact && p.elem.doubtful && iter.Next(); {
		exact = r.collect(p.elem, iter.Value())
	}

	return exact
}

func (f *field) omitsMap() bool { return f.omit && f.plan.op == opMap }

// shareable reports whether a value can have two references to the same map or other value of this type.
func (p *plan) shareable() bool { return p.uses > 1 && (p.op == opMap || (p.pointee && p.size > 0)) }

// count records that a value of the root type can contain n more values of p's type, where 2 stands for any higher number.
func (p *plan) count(n int) {
	if p == nil || p.uses > 1 {
		return
	}

	p.uses += n
	if p.op == opSlice || p.op == opArray || p.op == opMap {
		n = 2
	}

	for _, part := range p.parts() {
		part.count(n)
	}
}

// causesDoubt reports whether decoding may reject or change a value of this type, whatever its parts are.
func (p *plan) causesDoubt() bool {
	return p.customized() || p.shareable() || slices.ContainsFunc(p.fields, func(f field) bool { return f.omitsMap() })
}
