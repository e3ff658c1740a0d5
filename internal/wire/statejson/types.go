// Package statejson shows a state to an operator as JSON, and applies an edited copy.
//
// Unlike package wirejson it shows the data that package wire encodes, so that showing and applying a state loses
// nothing: no field is omitted, and an unedited value without an exact JSON form is copied from the original
// state. Masked fields appear as placeholders. See docs/reference/http-api.md for the format.
package statejson

import (
	"cmp"
	"encoding"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/segue-cluster/segue/internal/wire"
)

// A form is how the values of a type are converted.
type form uint8

const (
	formScalar form = iota
	formLeaf        // converted whole by package wirejson, which may lose data
	formBytes
	formPointer
	formList
	formMap
	formSection
	formVariant
	formStruct
)

// A layout is the cached description of a type.
type layout struct {
	form   form
	custom *wire.Custom
	fields []field // for formStruct, sorted by name
}

// A field is an encoded field of a struct, or the root of a value.
type field struct {
	name   string
	index  []int
	masked bool
}

var layouts sync.Map // reflect.Type -> *layout

func layoutOf(t reflect.Type) *layout {
	cached, ok := layouts.Load(t)
	if !ok {
		l := &layout{form: formOf(t), custom: wire.CustomOf(t)}
		if l.form == formStruct {
			l.addFields(t, nil, false)
			slices.SortFunc(l.fields, func(a, b field) int { return strings.Compare(a.name, b.name) })
		}

		cached, _ = layouts.LoadOrStore(t, l)
	}

	return cached.(*layout)
}

func formOf(t reflect.Type) form {
	switch k := t.Kind(); {
	case k == reflect.Interface && wire.CustomOf(t) != nil && wire.CustomOf(t).Surrogate == nil:
		return formVariant
	case wire.CustomOf(t) != nil:
		return formLeaf
	case k == reflect.Pointer:
		return formPointer
	case wire.HeldBy(t) != nil:
		return formSection
	case wire.Inlines(t):
		return formStruct
	case k == reflect.Struct, k == reflect.Interface, marshalsItself(t):
		return formLeaf
	case k == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return formBytes
	case k == reflect.Slice, k == reflect.Array:
		return formList
	case k == reflect.Map:
		return formMap
	}

	return formScalar
}

func marshalsItself(t reflect.Type) bool {
	p := reflect.PointerTo(t)

	return p.Implements(reflect.TypeFor[json.Marshaler]()) || p.Implements(reflect.TypeFor[encoding.TextMarshaler]())
}

// addFields adds the fields that package wire encodes.
func (l *layout) addFields(t reflect.Type, index []int, masked bool) {
	for f := range t.Fields() {
		at, hide := slices.Concat(index, f.Index), masked || hidden(f)

		switch {
		case skipped(f):
		case f.Anonymous && wire.Inlines(f.Type) && !strings.Contains(f.Tag.Get("msgpack"), ",noinline"):
			l.addFields(f.Type, at, hide)
		case f.IsExported():
			l.fields = append(l.fields, field{name: l.freeName(f), index: at, masked: hide || conceals(f.Type, typeSet{})})
		}
	}
}

// freeName returns the name of a field in JSON, which no earlier field has.
func (l *layout) freeName(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	name = cmp.Or(strings.TrimPrefix(name, "-"), f.Name)

	for l.has(name) {
		name += "_"
	}

	return name
}

func (l *layout) has(name string) bool {
	return slices.ContainsFunc(l.fields, func(f field) bool { return f.name == name })
}

func skipped(f reflect.StructField) bool {
	name, _, _ := strings.Cut(f.Tag.Get("msgpack"), ",")

	return name == "-" || wire.IsLock(f.Type)
}

// tagged reports whether f has the tag segue:"mask". It also accepts "masked", since a misspelled tag would reveal
// the field.
func tagged(f reflect.StructField) bool { return strings.HasPrefix(f.Tag.Get("segue"), "mask") }

func hidden(f reflect.StructField) bool { return tagged(f) || f.Tag.Get("json") == "-" }

type typeSet map[reflect.Type]bool

// parts returns the types that a value of t holds, other than in fields.
func parts(t reflect.Type) (list []reflect.Type) {
	if c := wire.CustomOf(t); c != nil {
		for _, variant := range c.Variants {
			list = append(list, variant)
		}

		if c.Surrogate != nil {
			list = append(list, c.Surrogate)
		}
	}

	switch k := t.Kind(); {
	case wire.HeldBy(t) != nil:
		list = append(list, wire.HeldBy(t))
	case k == reflect.Map:
		list = append(list, t.Key(), t.Elem())
	case k == reflect.Pointer, k == reflect.Slice, k == reflect.Array:
		list = append(list, t.Elem())
	}

	return list
}

// contains reports whether a value of t can hold a field that matches.
func contains(t reflect.Type, match func(reflect.StructField) bool, seen typeSet) bool {
	if seen[t] {
		return false
	}

	seen[t] = true

	if t.Kind() == reflect.Struct && wire.HeldBy(t) == nil {
		for f := range t.Fields() {
			if !skipped(f) && (match(f) || contains(f.Type, match, seen)) {
				return true
			}
		}
	}

	return slices.ContainsFunc(parts(t), func(part reflect.Type) bool { return contains(part, match, seen) })
}

// conceals reports whether t has a masked field where no placeholder can stand: in a map key, or
// in a type that encodes itself. The nearest field around it is then masked whole.
func conceals(t reflect.Type, seen typeSet) bool {
	if seen[t] {
		return false
	}

	seen[t] = true

	switch f := formOf(t); {
	case f == formStruct:
		return false
	case f == formLeaf:
		return contains(t, tagged, typeSet{})
	case f == formMap && Masks(t.Key()):
		return true
	}

	return slices.ContainsFunc(parts(t), func(part reflect.Type) bool { return conceals(part, seen) })
}

// Masks reports whether a value of type t can have masked fields.
func Masks(t reflect.Type) bool { return contains(t, hidden, typeSet{}) }
