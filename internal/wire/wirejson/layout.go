// Package wirejson extends encoding/json to all types that package wire supports: interfaces with declared
// concrete types (variants), composite map keys, protobuf messages, and types whose only encoding is binary.
//
// Types without any of these go straight to encoding/json. The others are passed to it one nesting level at a
// time, with [json.RawMessage] in place of the nested values, so that the rules of encoding/json for names and
// tags apply.
package wirejson

import (
	"encoding"
	"encoding/json"
	"fmt"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/segue-cluster/segue/internal/wire"
)

// tooDeep reports excessive nesting. A nested value is parsed again at each enclosing level, so the depth limit
// also bounds the work.
func tooDeep(limit int) error { return fmt.Errorf("the value is nested more than %d deep", limit) }

// A form is how values of a type appear in JSON.
type form uint8

const (
	formStandard  form = iota // as encoding/json has it
	formProto                 // the protobuf JSON mapping
	formURL                   // a string
	formSurrogate             // the value that the type's codec converts it to; base64 for a marshaler's bytes
	formVariant               // {"name": value}
	formSection
	formPointer
	formList
	formObject
	formPairs // [{"key": k, "value": v}]
	formStruct
)

type pair struct {
	Key   json.RawMessage `json:"key"`
	Value json.RawMessage `json:"value"`
}

type layout struct {
	form   form
	custom *wire.Custom
	shadow reflect.Type // for formStruct and formObject: a stand-in type with json.RawMessage for nested values
	fields []field      // for formStruct, in the order of the fields of shadow
}

type field struct {
	index               []int
	name                string
	raw                 bool
	omitEmpty, omitZero bool
}

var layouts sync.Map // reflect.Type -> *layout

func layoutOf(t reflect.Type) *layout {
	cached, _ := layouts.Load(t)
	if l, ok := cached.(*layout); ok {
		return l
	}

	l := &layout{custom: wire.CustomOf(t)}

	switch {
	case l.custom != nil:
		l.form = customForm(t, l.custom)
	case !extended(t, map[reflect.Type]bool{}):
	case wire.HeldBy(t) != nil:
		l.form = formSection
	case t.Kind() == reflect.Pointer:
		l.form = formPointer
	case t.Kind() == reflect.Struct:
		l.structure(t)
	case t.Kind() != reflect.Map:
		l.form = formList
	case textKey(t.Key()):
		l.form, l.shadow = formObject, reflect.MapOf(t.Key(), reflect.TypeFor[json.RawMessage]())
	default:
		l.form = formPairs
	}

	layouts.Store(t, l)

	return l
}

func customForm(t reflect.Type, c *wire.Custom) form {
	switch {
	case c.Family == wire.FamilyProto:
		return formProto
	case c.Family == wire.FamilyOneOf:
		return formVariant
	case c.Family == wire.FamilyAny || hasMethods(t):
		return formStandard
	case t == reflect.TypeFor[url.URL]():
		return formURL
	case c.Family != wire.FamilyCodec && transparent(t, map[reflect.Type]bool{}):
		return formStandard
	}

	return formSurrogate
}

func hasMethods(t reflect.Type) bool {
	return slices.ContainsFunc([]reflect.Type{
		reflect.TypeFor[json.Marshaler](), reflect.TypeFor[json.Unmarshaler](), reflect.TypeFor[encoding.TextMarshaler](),
	}, reflect.PointerTo(t).Implements)
}

// transparent reports whether encoding/json sees all the data of t.
func transparent(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] || hasMethods(t) {
		return true
	}

	seen[t] = true

	switch t.Kind() { //nolint:exhaustive // other kinds have no elements or fields to inspect
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return transparent(t.Elem(), seen)
	case reflect.Map:
		return textKey(t.Key()) && transparent(t.Elem(), seen)
	case reflect.Struct:
		return !slices.ContainsFunc(slices.Collect(t.Fields()), func(f reflect.StructField) bool {
			return !f.IsExported() || !transparent(f.Type, seen)
		})
	}

	return t.Kind() <= reflect.Float64 || t.Kind() == reflect.String
}

// textKey reports whether encoding/json accepts t as a map key.
func textKey(t reflect.Type) bool {
	return t.Kind() == reflect.String || (t.Kind() >= reflect.Int && t.Kind() <= reflect.Uint64) ||
		t.Implements(reflect.TypeFor[encoding.TextMarshaler]())
}

// extended reports whether t contains something that encoding/json cannot handle. That includes
// marshalers with pointer receivers, which it ignores in map values.
func extended(t reflect.Type, seen map[reflect.Type]bool) bool {
	if held := wire.HeldBy(t); held != nil {
		t = held
	}

	if c := wire.CustomOf(t); c != nil {
		return c.Family != wire.FamilyAny && (t.Kind() == reflect.Interface || !t.Implements(reflect.TypeFor[json.Marshaler]()))
	}

	if seen[t] || hasMethods(t) {
		return false
	}

	seen[t] = true

	switch t.Kind() { //nolint:exhaustive // other kinds have no elements or fields to inspect
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return extended(t.Elem(), seen)
	case reflect.Map:
		return !textKey(t.Key()) || marshalsByPointer(t.Elem()) || extended(t.Elem(), seen)
	case reflect.Struct:
		return slices.ContainsFunc(visible(t), func(f reflect.StructField) bool {
			return f.Tag.Get("msgpack") != "-" && extended(f.Type, seen)
		})
	}

	return false
}

// marshalsByPointer reports whether encoding/json needs the address of a t to call a marshaler in it.
func marshalsByPointer(t reflect.Type) bool {
	marshalers := []reflect.Type{reflect.TypeFor[json.Marshaler](), reflect.TypeFor[encoding.TextMarshaler]()}

	for _, marshaler := range marshalers {
		if reflect.PointerTo(t).Implements(marshaler) {
			return !t.Implements(marshaler)
		}
	}

	switch t.Kind() { //nolint:exhaustive // the elements of other kinds have an address
	case reflect.Array:
		return marshalsByPointer(t.Elem())
	case reflect.Struct:
		return slices.ContainsFunc(visible(t), func(f reflect.StructField) bool { return marshalsByPointer(f.Type) })
	}

	return false
}

// visible returns the fields of t in JSON, with embedded structs flattened.
func visible(t reflect.Type) (fields []reflect.StructField) {
	for f := range t.Fields() {
		switch name, _, _ := strings.Cut(f.Tag.Get("json"), ","); {
		case f.Tag.Get("json") == "-" || wire.IsLock(f.Type):
		case f.Anonymous && name == "" && f.Type.Kind() == reflect.Struct && wire.Inlines(f.Type):
			for _, inner := range visible(f.Type) {
				inner.Index = slices.Concat(f.Index, inner.Index)
				fields = append(fields, inner)
			}
		case f.IsExported():
			fields = append(fields, f)
		}
	}

	return fields
}

func (l *layout) structure(t reflect.Type) {
	var shadow []reflect.StructField

	for i, f := range visible(t) {
		tag := strings.Split(f.Tag.Get("json"), ",")
		if tag[0] == "" {
			tag[0] = f.Name
		}

		l.fields = append(l.fields, field{
			index: f.Index, name: tag[0], raw: extended(f.Type, map[reflect.Type]bool{}),
			omitEmpty: slices.Contains(tag[1:], "omitempty"), omitZero: slices.Contains(tag[1:], "omitzero"),
		})

		if l.fields[i].raw {
			f.Type = reflect.TypeFor[json.RawMessage]()
		}

		shadow = append(shadow, reflect.StructField{
			Name: "F" + strconv.Itoa(i), Type: f.Type, Tag: reflect.StructTag(fmt.Sprintf("json:%q", strings.Join(tag, ","))),
		})
	}

	l.form, l.shadow = formStruct, reflect.StructOf(shadow)
}
