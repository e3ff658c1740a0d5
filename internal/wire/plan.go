package wire

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"
)

// An op is how the values of a Go type are written and read.
type op uint8

const (
	opBool op = iota + 1
	opInt
	opUint
	opFloat32
	opFloat64
	opString
	opBytes     // []byte
	opByteArray // [n]byte
	opSlice
	opArray
	opMap
	opStruct
	opPointer
	opTime
	opContainer // a [Container]
	opOpaque    // a type with marshaling methods
	opCodec     // a type with a registered codec
	opUnion     // an interface
)

// A plan is the compiled form of a Go type. It is immutable once compiled.
type plan struct {
	op     op
	access access
	typ    reflect.Type
	size   int // memory of one value, in bytes
	length int // the array length, for opArray and opByteArray
	key    *plan
	elem   *plan
	fields []field        // for opStruct; sorted as by [SortFields]
	index  map[string]int // wire name -> position in fields
	omits  bool           // some field has omitempty
	part   bool           // some field is not encoded
	pool   sync.Pool      // reusable *scratch values, all zero

	custom   *Custom          // for opOpaque, opCodec and opUnion; elem is the type encoded instead, if any
	variants map[string]*plan // for opUnion: the concrete types by name
	empty    reflect.Value    // for opSlice: an empty, non-nil slice

	id        int  // distinguishes the types in the root type
	uses      int  // how many values of this type the root type can contain: 1, or more for any higher number
	pointee   bool // the root type passed to planOf contains a pointer to this type
	doubtful  bool // [Exact] must visit values of this type
	recursive bool // values can contain a cycle; set only on the plans that planOf returns

	templates *templates // a fast path for small structs of scalars, or nil; set only on the plans that planOf returns
}

// field is one field of a struct on the wire.
type field struct {
	name   string
	goName string // the name in Go, for error paths
	key    []byte // name, encoded
	index  []int  // for reflect.Value.FieldByIndex
	omit   bool   // omitempty
	plan   *plan

	offset uintptr        // byte offset in the outermost struct
	block  [keyBlock]byte // key padded to a fixed size, if it fits, for fast copying
}

// in returns the field of the struct v.
func (f *field) in(v reflect.Value) reflect.Value {
	if len(f.index) == 1 {
		return v.Field(f.index[0])
	}

	return v.FieldByIndex(f.index)
}

// scratch is a reusable, settable value.
type scratch struct {
	v    reflect.Value
	iter reflect.MapIter
}

// get returns a zero value of the type.
func (p *plan) get() *scratch {
	if s, ok := p.pool.Get().(*scratch); ok {
		return s
	}

	return &scratch{v: reflect.New(p.typ).Elem()}
}

// put zeroes s and returns it to the pool.
func (p *plan) put(s *scratch) {
	s.v.SetZero()
	s.iter.Reset(reflect.Value{})
	p.pool.Put(s)
}

// plans caches *plan by reflect.Type. Types live as long as the program, so the cache needs no limit. Failures are
// not cached, because a codec or interface variants that are registered later may resolve them.
var plans sync.Map

// planOf returns the plan of t.
func planOf(t reflect.Type) (*plan, error) {
	cached, _ := plans.Load(t)
	if p, ok := cached.(*plan); ok {
		return p, nil
	}

	return compile(t)
}

func compile(t reflect.Type) (*plan, error) {
	b := builder{seen: make(map[reflect.Type]*plan)}
	p := b.build(t, "")

	for _, k := range b.keys {
		if k.plan.reachesCycle(map[*plan]bool{}) || !k.plan.validKey() {
			b.fail(k.path, "%v cannot be the key of a map: floats, times, pointers, interfaces and skipped fields "+
				"may not compare equal after a move. Use a string or an integer, such as Unix time", k.plan.typ)
		}
	}

	if len(b.errs) > 0 {
		return nil, errors.Join(b.errs...)
	}

	p.count(1)

	for t, inner := range b.seen {
		customs.LoadOrStore(t, inner.custom)
		inner.access = accessOf(inner)
		inner.doubtful = inner.reaches((*plan).causesDoubt, map[*plan]bool{})
	}

	p.recursive = p.reachesCycle(map[*plan]bool{})
	p.templates = newTemplates(p)
	plans.Store(t, p)

	return p, nil
}

// Advice is the remedy for a type or field that cannot be encoded.
const Advice = "To keep its data, give the type a codec with schema.CodecFor. If it can be recomputed, " +
	"tag the field `msgpack:\"-\"` and rebuild it in schema.AfterLoad"

// CheckType reports every reason for which values of type t, or what they
// contain, have no exact form on the wire. Each error is an *[Error] of class
// [Unsupported] that names the field. [Marshal] and [Unmarshal] make the same
// check at the first use of a type.
func CheckType(t reflect.Type) error {
	if t == nil {
		return &Error{Class: Unsupported, Offset: -1, Detail: "nil has no type"}
	}

	_, err := planOf(t)

	return err
}

// Flat reports whether assigning a value of type t is equivalent to encoding and decoding it: it refers to no
// mutable memory, and all its fields are encoded.
func Flat(t reflect.Type) bool {
	p, err := planOf(t)

	return err == nil && p.flat()
}

func (p *plan) flat() bool {
	switch p.op {
	case opBool, opInt, opUint, opFloat32, opFloat64, opString, opByteArray:
		return true
	case opArray:
		return p.elem.flat()
	case opStruct:
		return !p.part && !slices.ContainsFunc(p.fields, func(f field) bool { return !f.plan.flat() })
	case opBytes, opSlice, opMap, opPointer, opTime, opContainer, opOpaque, opCodec, opUnion:
	}

	return false
}

// A builder compiles one type and the types in it.
type builder struct {
	seen map[reflect.Type]*plan // includes unfinished plans, because types may be recursive
	errs []error
	keys []mapKey // checked when all plans are complete
}

func (b *builder) fail(path, format string, args ...any) {
	b.errs = append(b.errs, &Error{
		Class: Unsupported, Offset: -1, Path: path, Detail: fmt.Sprintf(format, args...),
	})
}

// build returns the plan of t, which is at path within the root type. It records problems in b.errs.
func (b *builder) build(t reflect.Type, path string) *plan {
	if p, ok := b.seen[t]; ok {
		return p
	}

	p := &plan{typ: t, size: int(t.Size()), id: len(b.seen)}
	b.seen[t] = p

	if t == reflect.TypeFor[time.Time]() {
		p.op = opTime

		return p
	}

	if inner := HeldBy(t); inner != nil {
		p.op = opContainer
		p.elem = b.build(inner, path)

		return p
	}

	p.custom = CustomOf(t)
	if p.custom != nil {
		b.custom(p, path)

		return p
	}

	if pair := unpaired(t); pair != "" {
		b.fail(path, "%v implements only one of %s. Add the other, or use schema.CodecFor", t, pair)

		return p
	}

	b.kind(p, path)

	return p
}

// kind completes p by the kind of its type.
func (b *builder) kind(p *plan, path string) {
	t := p.typ

	switch t.Kind() {
	case reflect.Bool:
		p.op = opBool
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		p.op = opInt
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		p.op = opUint
	case reflect.Float32:
		p.op = opFloat32
	case reflect.Float64:
		p.op = opFloat64
	case reflect.String:
		p.op = opString
	case reflect.Slice:
		p.empty = reflect.MakeSlice(t, 0, 0)
		b.list(p, opSlice, opBytes, path)
	case reflect.Array:
		p.length = t.Len()
		b.list(p, opArray, opByteArray, path)
	case reflect.Map:
		p.op = opMap
		p.key = b.build(t.Key(), path+"[]")
		p.elem = b.build(t.Elem(), path+"[]")
		b.keys = append(b.keys, mapKey{p.key, path})
	case reflect.Struct:
		p.op = opStruct
		b.structure(p, path)
	case reflect.Pointer:
		p.op = opPointer
		b.pointer(p, path)
	case reflect.Interface:
		b.fail(path, "%v is an interface: declare its concrete types with schema.Variants", t)
	case reflect.Invalid, reflect.Uintptr, reflect.Complex64, reflect.Complex128, reflect.Chan, reflect.Func,
		reflect.UnsafePointer:
		b.fail(path, "%v cannot be encoded. %s", t, Advice)
	}
}

func (b *builder) list(p *plan, list, bytes op, path string) {
	if p.typ.Elem().Kind() == reflect.Uint8 {
		p.op = bytes

		return
	}

	p.op = list
	p.elem = b.build(p.typ.Elem(), path+"[]")
}

func (b *builder) custom(p *plan, path string) {
	if p.custom.Surrogate == nil {
		p.op, p.variants = opUnion, map[string]*plan{}
		for _, name := range slices.Sorted(maps.Keys(p.custom.Variants)) {
			p.variants[name] = b.build(p.custom.Variants[name], path+"("+name+")")
		}

		return
	}

	p.op = opOpaque
	if p.custom.Family == FamilyCodec {
		p.op = opCodec
	}

	p.elem = b.build(p.custom.Surrogate, path)
}

func (b *builder) pointer(p *plan, path string) {
	p.elem = b.build(p.typ.Elem(), path)
	p.elem.pointee = true

	if slices.Contains([]op{opPointer, opBytes, opSlice, opMap, opUnion}, p.elem.op) {
		b.fail(path, "%v has two nil values with the same encoding. Remove the pointer", p.typ)
	}
}

type mapKey struct {
	plan *plan
	path string
}

func (p *plan) validKey() bool {
	switch p.op {
	case opBool, opInt, opUint, opString, opByteArray, opOpaque, opCodec, 0: // 0: an unsupported type, already reported
		return true
	case opArray:
		return p.elem.validKey()
	case opStruct:
		return !p.part && !slices.ContainsFunc(p.fields, func(f field) bool { return !f.plan.validKey() })
	case opFloat32, opFloat64, opBytes, opSlice, opMap, opPointer, opTime, opContainer, opUnion:
	}

	return false
}

// composite reports whether a key of this type is encoded as a list or map.
func (p *plan) composite() bool { return p.op == opStruct || p.op == opArray || p.op == opCodec }

// AlwaysWritten reports whether omitempty has no effect on type t, as for types with a custom encoding. A codec
// may give a zero and a non-zero value the same bytes. If only the zero value were omitted, decoding a struct and
// encoding it again could change its bytes.
func AlwaysWritten(t reflect.Type) bool {
	p, err := planOf(t)

	return err == nil && p.alwaysWritten()
}

func (p *plan) alwaysWritten() bool {
	return p.op == opOpaque || p.op == opCodec || (p.op == opArray && p.elem.alwaysWritten()) ||
		slices.ContainsFunc(p.fields, func(f field) bool { return f.plan.alwaysWritten() })
}
