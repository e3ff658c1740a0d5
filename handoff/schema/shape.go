package schema

import (
	"crypto/sha256"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// A Shape is the encoded structure of a Go type: field names, omitempty options, scalar types
// with their widths, and nested shapes. Go type names and field order are not part of it,
// except that a type with marshaling methods is identified by its name. The zero Shape
// describes no type.
//
// A Shape is immutable.
type Shape struct{ n *node }

// A form is the category of type that a [node] describes.
type form uint8

const (
	formScalar form = iota + 1
	formList
	formArray
	formMap
	formPointer
	formStruct
	formBack
	formCustom // a type declared with [Variants] or [CodecFor]; ops treat the value as a whole
)

// A node is one level of a shape.
type node struct {
	form   form
	scalar string           // formScalar: the type's name, such as "int64"; formCustom: "oneof" or "codec"
	size   int              // formArray: length; formBack (recursion): levels up to the enclosing type
	key    *node            // formMap
	elem   *node            // formList, formArray, formMap, formPointer
	fields map[string]Field // formStruct, formCustom
	typ    reflect.Type     // the Go type; nil for a struct that ops derived
}

// A Field is one field of a struct shape.
type Field struct {
	// Shape of the value.
	Shape Shape
	// OmitEmpty is set if the empty value is left out.
	OmitEmpty bool

	// adopt marks a field that an op added or converted. An op does not see struct tags, so the field matches a
	// declared field with either value of OmitEmpty.
	adopt bool
	// hidden marks a field with the tag json:"-", so that the JSON of older versions omits it under a former name too.
	hidden bool
	// key marks the field that identifies a list element ([KeyBy]), and group names the set of fields that are
	// restored together ([Group]). Both affect only the step's [Residue].
	key   bool
	group string
}

// Fields is the top level of a state: its fields by wire name. An [Op] edits it.
type Fields map[string]Field

// String returns the canonical text, from which the fingerprint is computed. It is part of the wire format and
// never changes.
//
//	bool int8 ... int64 uint8 ... uint64 float32 float64 string time
//	bytes       byte slice        bytes[16]   byte array
//	[]T         list              [3]T        array
//	map[K]V     map               *T          may be nil
//	{a:T;b?:T}  struct, sorted by wire name, ? for omitempty
//	^2          recursion: the enclosing type two levels up (^1 is the closest)
//	oneof{a:T}  [Variants]        codec{as:T} [CodecFor]
//	any         empty interface
//	binary(N)   a marshaler of format N; likewise text, gob, msgpack, proto
//
// A byte of a name that is not a letter, digit, '_', '-' or '.' is written as
// %XX.
func (s Shape) String() string {
	var b strings.Builder
	s.n.write(&b)

	return b.String()
}

// Equal reports whether s and o are the same on the wire.
func (s Shape) Equal(o Shape) bool { return s.String() == o.String() }

// IsZero reports whether s is the zero Shape.
func (s Shape) IsZero() bool { return s.n == nil }

// Fingerprint hashes s.
func (s Shape) Fingerprint() Fingerprint {
	// The prefix identifies the text format and the codec, so that different ones never yield the same hash. It
	// must not change.
	sum := sha256.Sum256([]byte("segue-shape/1 msgpack\n" + s.String()))

	return Fingerprint(sum[:len(Fingerprint{})])
}

// Fields returns a copy of the fields of s, and false if s is not a struct.
func (s Shape) Fields() (Fields, bool) {
	if s.n == nil || s.n.form != formStruct {
		return nil, false
	}

	return maps.Clone(s.n.fields), true
}

// Elem returns the shape of the elements of a list, array or map, or of a pointer's target. It
// returns the zero Shape for any other.
func (s Shape) Elem() Shape {
	if s.n == nil {
		return Shape{}
	}

	return Shape{s.n.elem}
}

// Text formats an encoded value of this shape, in JSON where possible.
func (s Shape) Text(encoded []byte) string { return s.n.text(encoded) }

// structShape is the shape of a struct with the given fields.
func structShape(f Fields) Shape {
	return Shape{&node{form: formStruct, fields: maps.Clone(f)}}
}

// title names the shape in error messages, by its Go type if it has one.
func (s Shape) title() string {
	if s.n != nil && s.n.typ != nil {
		return s.n.typ.String()
	}

	return s.String()
}

func (n *node) write(b *strings.Builder) {
	if n == nil {
		return
	}

	switch n.form {
	case formScalar:
		b.WriteString(n.scalar)
	case formList:
		b.WriteString("[]")
		n.elem.write(b)
	case formArray:
		b.WriteString("[" + strconv.Itoa(n.size) + "]")
		n.elem.write(b)
	case formMap:
		b.WriteString("map[")
		n.key.write(b)
		b.WriteByte(']')
		n.elem.write(b)
	case formPointer:
		b.WriteByte('*')
		n.elem.write(b)
	case formStruct, formCustom:
		b.WriteString(n.scalar)
		n.writeFields(b)
	case formBack:
		b.WriteString("^" + strconv.Itoa(n.size))
	}
}

func (n *node) writeFields(b *strings.Builder) {
	b.WriteByte('{')

	for i, name := range slices.Sorted(maps.Keys(n.fields)) {
		if i > 0 {
			b.WriteByte(';')
		}

		writeName(b, name)

		f := n.fields[name]
		if f.OmitEmpty {
			b.WriteByte('?')
		}

		b.WriteByte(':')
		f.Shape.n.write(b)
	}

	b.WriteByte('}')
}

// writeName writes a field or format name, and escapes bytes that could be mistaken for the syntax of a shape.
func writeName(b *strings.Builder, name string) {
	const hexDigits = "0123456789ABCDEF"

	for i := range len(name) {
		c := name[i]
		if (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' || c == '-' || c == '.' {
			b.WriteByte(c)

			continue
		}

		b.WriteByte('%')
		b.WriteByte(hexDigits[c>>4])
		b.WriteByte(hexDigits[c&0xf])
	}
}
