package wire

import (
	"cmp"
	"fmt"
	"math"
	"reflect"
	"slices"
	"unsafe"
)

// The encoder reads structs, lists and the common maps directly from memory, because reflection costs several
// times more than encoding. The offsets come from each type's [plan], its compiled description. This file has the
// only unsafe code of the package. It never writes to a value, and never reads a field that is not encoded.
//
// The code here appends field names (keys) and one-byte msgpack headers (heads) itself. The msgpack library writes
// all other values.

// An access says how a value is read in place. The zero value stands for reflection.
type access uint8

const (
	accessString access = iota + 1
	accessInt64
	accessUint64
	accessUint32
	accessUint8
	accessBytes
	accessByteArray
	accessBool
	accessFloat64
	accessStruct
	accessSlice
	accessPointer
	accessStringMap // map[string]string
	accessInt64Map  // map[string]int64
	accessIntMap    // map[string]int
)

// The limits and codes of one-byte heads.
const (
	maxShortString = 31
	maxShortList   = 15
	codeEmptyMap   = 0x80
	codeEmptyList  = 0x90
)

// keyBlock is the size to which short encoded field names are padded for [field.appendKey], in bytes.
const keyBlock = 16

// maxSortedMap is the size of the largest map whose entries are sorted on the stack.
const maxSortedMap = 16

// accessOf returns the access for a type whose plan is fully compiled.
func accessOf(p *plan) access {
	const word = 8

	switch {
	case p.op == opString:
		return accessString
	case p.op == opInt && p.size == word:
		return accessInt64
	case p.op == opUint && p.size == word:
		return accessUint64
	case p.op == opUint && p.size == word/2:
		return accessUint32
	case p.op == opUint && p.size == 1:
		return accessUint8
	case p.op == opBytes:
		return accessBytes
	case p.op == opByteArray:
		return accessByteArray
	case p.op == opBool:
		return accessBool
	case p.op == opFloat64:
		return accessFloat64
	case p.op == opStruct:
		return accessStruct
	case p.op == opSlice:
		return accessSlice
	case p.op == opPointer:
		return accessPointer
	case p.op != opMap:
		return 0
	case p.typ.ConvertibleTo(reflect.TypeFor[map[string]string]()):
		return accessStringMap
	case p.typ.ConvertibleTo(reflect.TypeFor[map[string]int64]()):
		return accessInt64Map
	case p.typ.ConvertibleTo(reflect.TypeFor[map[string]int]()):
		return accessIntMap
	}

	return 0
}

// offsetOf returns the offset of a field of t, which may be in embedded structs.
func offsetOf(t reflect.Type, index []int) (offset uintptr) {
	for _, i := range index {
		f := t.Field(i)
		offset, t = offset+f.Offset, f.Type
	}

	return offset
}

// addressOf returns the address of v, which is addressable.
func addressOf(v reflect.Value) unsafe.Pointer {
	return unsafe.Pointer(v.UnsafeAddr()) //nolint:gosec // package unsafe documents this conversion as valid
}

// valueAt returns the value of p's type at an address.
func (p *plan) valueAt(at unsafe.Pointer) reflect.Value { return reflect.NewAt(p.typ, at).Elem() }

// direct is [encoder.value] for the value at an address.
func (e *encoder) direct(p *plan, at unsafe.Pointer, depth int) error {
	switch p.access {
	case accessString:
		return e.text(*(*string)(at))
	case accessInt64:
		return e.lib.EncodeInt(*(*int64)(at))
	case accessUint64:
		return e.lib.EncodeUint(*(*uint64)(at))
	case accessUint32:
		return e.lib.EncodeUint(uint64(*(*uint32)(at)))
	case accessUint8:
		return e.lib.EncodeUint(uint64(*(*uint8)(at)))
	case accessBytes:
		return e.binary(*(*[]byte)(at))
	case accessByteArray:
		return e.binary(unsafe.Slice((*byte)(at), p.size)) //nolint:gosec // the size comes from the array's type
	case accessBool:
		return e.lib.EncodeBool(*(*bool)(at))
	case accessFloat64:
		return e.lib.EncodeFloat64(*(*float64)(at))
	case accessPointer:
		if target := *(*unsafe.Pointer)(at); target != nil {
			return e.direct(p.elem, target, depth)
		}

		return e.lib.EncodeNil()
	case accessStruct:
		if depth > 0 && len(e.out) <= e.limit { // otherwise e.value below reports the exceeded limit
			return e.structure(p, at, depth-1)
		}
	case accessSlice:
		if depth > 0 && len(e.out) <= e.limit {
			return e.slice(p, (*sliceHeader)(at), depth-1)
		}
	case accessStringMap, accessInt64Map, accessIntMap:
	}

	return e.value(p, p.valueAt(at), depth)
}

func (e *encoder) directContainer(p *plan, at unsafe.Pointer, depth int) error {
	switch p.access { //nolint:exhaustive // the only other container is a slice, handled below
	case accessStruct:
		return e.structure(p, at, depth)
	case accessStringMap:
		return directMap(e, p, at, depth, e.text)
	case accessInt64Map:
		return directMap(e, p, at, depth, e.lib.EncodeInt)
	case accessIntMap:
		return directMap(e, p, at, depth, func(n int) error { return e.lib.EncodeInt(int64(n)) })
	}

	return e.slice(p, (*sliceHeader)(at), depth)
}

func (e *encoder) slice(p *plan, header *sliceHeader, depth int) error {
	if header.first == nil {
		return e.lib.EncodeNil()
	}

	return e.list(p.elem, header.first, header.len, depth)
}

// A sliceHeader is the layout of every slice.
type sliceHeader struct {
	first  unsafe.Pointer
	len, _ int
}

// list writes n consecutive values.
func (e *encoder) list(elem *plan, first unsafe.Pointer, n, depth int) error {
	if n <= maxShortList {
		e.out = append(e.out, codeEmptyList|byte(n))
	} else if err := e.lib.EncodeArrayLen(n); err != nil {
		return err
	}

	for i := range n {
		at := unsafe.Add(first, i*elem.size) // in bounds, because i < n

		if elem.access == accessString && e.isShort(e.out, *(*string)(at)) {
			e.out = appendShort(e.out, *(*string)(at))
		} else if err := e.direct(elem, at, depth); err != nil {
			return under(fmt.Sprintf("[%d]", i), err)
		}
	}

	return nil
}

// isShort reports whether s can be appended to out by [appendShort]: it has a one-byte head, needs no UTF-8
// validation and fits the size limit.
func (e *encoder) isShort(out []byte, s string) bool {
	return len(s) <= maxShortString && e.anyText && len(s) <= e.limit-len(out)
}

func appendShort(dst []byte, s string) []byte {
	return append(append(dst, codeEmptyString|byte(len(s))), s...)
}

func (e *encoder) structure(p *plan, base unsafe.Pointer, depth int) error {
	n := len(p.fields)
	if p.omits {
		n = p.written(base)
	}

	if n <= maxShortList {
		e.out = append(e.out, codeEmptyMap|byte(n))
	} else if err := e.lib.EncodeMapLen(n); err != nil {
		return err
	}

	out := e.out // unlike e.out, a local variable can stay in registers during the fast cases below

	for i := range p.fields {
		f := &p.fields[i]
		at := f.at(base)

		if f.omit && f.plan.emptyAt(at) {
			continue
		}

		out = f.appendKey(out)

		switch a := f.plan.access; {
		case a == accessString && e.isShort(out, *(*string)(at)):
			out = appendShort(out, *(*string)(at))
		case (a == accessInt64 || a == accessUint64) && *(*uint64)(at) <= math.MaxInt8:
			out = append(out, byte(*(*uint64)(at)))
		default:
			e.out = out

			if err := e.direct(f.plan, at, depth); err != nil {
				return under(f.goName, err)
			}

			out = e.out
		}
	}

	e.out = out

	return nil
}

// appendKey appends the field's encoded name. It copies a short name as a fixed-size array, which avoids the call
// to memmove that append makes.
func (f *field) appendKey(dst []byte) []byte {
	n := len(dst)
	if len(f.key) > keyBlock || cap(dst)-n < keyBlock {
		return append(dst, f.key...)
	}

	*(*[keyBlock]byte)(dst[n : n+keyBlock]) = f.block

	return dst[:n+len(f.key)]
}

// at returns the address of the field in the struct at base.
func (f *field) at(base unsafe.Pointer) unsafe.Pointer {
	return unsafe.Add(base, f.offset) // the offset comes from the struct's type
}

// written returns the number of fields that omitempty does not leave out.
func (p *plan) written(base unsafe.Pointer) int {
	n := len(p.fields)

	for i := range p.fields {
		if f := &p.fields[i]; f.omit && f.plan.emptyAt(f.at(base)) {
			n--
		}
	}

	return n
}

// emptyAt is [isEmpty] for the value at an address.
func (p *plan) emptyAt(at unsafe.Pointer) bool {
	switch p.access { //nolint:exhaustive // other types are rare, and use reflection below
	case accessString:
		return *(*string)(at) == ""
	case accessInt64, accessUint64:
		return *(*uint64)(at) == 0
	case accessSlice:
		return (*sliceHeader)(at).len == 0
	}

	return isEmpty(p, p.valueAt(at))
}

// directMap writes the map[string]V at an address, in the order of its encoded keys: by length, then by bytes.
// Distinct strings have distinct encodings, so no check for duplicates is needed.
func directMap[V any](e *encoder, p *plan, at unsafe.Pointer, depth int, write func(V) error) error {
	type entry struct {
		key   string
		value V
	}

	m := *(*map[string]V)(at)

	switch {
	case m == nil:
		return e.lib.EncodeNil()
	case len(m) > maxSortedMap:
		return e.mapping(p, p.valueAt(at), depth)
	}

	entries := make([]entry, 0, maxSortedMap)
	for key, value := range m {
		entries = append(entries, entry{key, value})
	}

	slices.SortFunc(entries, func(x, y entry) int {
		if len(x.key) != len(y.key) {
			return len(x.key) - len(y.key)
		}

		return cmp.Compare(x.key, y.key)
	})

	if err := e.lib.EncodeMapLen(len(entries)); err != nil {
		return err
	}

	for _, x := range entries {
		if err := e.text(x.key); err != nil {
			return under("[]", err)
		}

		if err := write(x.value); err != nil {
			return under("[]", err)
		}
	}

	return nil
}
