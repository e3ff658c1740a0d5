package statejson

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/internal/wire/wirejson"
)

// newMasked stands for a new value of a masked field in a [Change], whether or not it equals the old one.
const newMasked = "(new masked value)"

// An Edit is JSON that is to replace a state.
type Edit struct {
	JSON []byte
	// Exact says that the JSON derives from this very view. Otherwise lists may have shifted, and
	// placeholders in them are refused.
	Exact bool
	// Blind leaves masked fields zero instead of retaining their values.
	Blind bool
}

// An editor decodes a tree. It replaces new values of masked fields in that tree by [newMasked].
type editor struct {
	Edit

	view *View
}

// Apply decodes an edit into the zero value that state points to, which may then share memory with
// the viewed state. It returns the first changes and the number of all. No error quotes a value.
func (w *View) Apply(edit Edit, state any) (changes []Change, total int, err error) {
	if _, err := wirejson.Normalize(edit.JSON, reflect.TypeFor[json.RawMessage]()); err != nil {
		return nil, 0, err
	}

	t, err := parse(edit.JSON)
	if err != nil || !json.Valid(edit.JSON) {
		return nil, 0, errors.New("it is not one valid JSON value")
	}

	e, v := editor{edit, w}, reflect.ValueOf(state).Elem()
	if t, err = e.field(rootOf(v.Type()), t, v, place{}); err != nil {
		return nil, 0, err
	}

	var d differ
	if w.JSON != nil {
		d.compare(w.tree, t, place{})
	}

	return d.changes, d.total, nil
}

func invalid(at place, format string, args ...any) error {
	return fmt.Errorf("%s: %s", wire.Clip(at.String(), maxText), fmt.Sprintf(format, args...))
}

// field decodes a field, and returns what a diff may show of it.
func (e *editor) field(f *field, t tree, v reflect.Value, at place) (tree, error) {
	text, _ := t.(string)

	switch {
	case !f.masked:
		return t, e.value(t, v, at)
	case !strings.HasPrefix(text, maskPrefix):
		return newMasked, e.value(t, v, at)
	case e.Blind:
		return t, nil
	}

	return t, e.retain(reference{field: f, text: text}, v, at)
}

// retain sets v to the value for which a reference stands.
func (e *editor) retain(ref reference, v reflect.Value, at place) error {
	switch o, ok := e.view.originals[ref]; {
	case !ok || o.value.Type() != v.Type():
		return invalid(at, "the placeholder stands for no value of this field in the current state; give a value")
	case o.positional && !e.Exact:
		return invalid(at, "the placeholder depends on a position, and cannot be forced; read the process again")
	default:
		v.Set(o.value)
	}

	return nil
}

func (e *editor) value(t tree, v reflect.Value, at place) error {
	l := layoutOf(v.Type())

	switch {
	case at.depth > maxDepth:
		return invalid(at, "nested more than %d deep", maxDepth)
	case t == nil && l.form != formLeaf:
		return nil
	}

	switch l.form {
	case formScalar:
	case formLeaf:
		return e.leaf(t, v, at)
	case formBytes:
		b, err := decodeBase64(t, at)
		v.SetBytes(b)

		return err
	case formPointer:
		v.Set(reflect.New(v.Type().Elem()))

		return e.value(t, v.Elem(), at.inner())
	case formList:
		return e.list(t, v, at)
	case formMap:
		return e.entries(t, v, at)
	case formSection:
		held, _ := wire.HeldIn(v)

		return e.value(t, held, at)
	case formVariant:
		return e.variant(l.custom, t, v, at)
	case formStruct:
		return e.structure(l, t, v, at)
	}

	if v.Kind() == reflect.String {
		return e.text(t, v, at)
	}

	if !setScalar(fmt.Sprint(t), v) {
		return invalid(at, "want a value of type %s", v.Kind())
	}

	return nil
}

// setScalar parses a boolean or a number, which may have been quoted.
func setScalar(text string, v reflect.Value) bool {
	switch {
	case v.CanInt():
		n, err := strconv.ParseInt(text, 10, v.Type().Bits())
		v.SetInt(n)

		return err == nil
	case v.CanUint():
		n, err := strconv.ParseUint(text, 10, v.Type().Bits())
		v.SetUint(n)

		return err == nil
	case v.CanFloat():
		f, err := strconv.ParseFloat(text, v.Type().Bits())
		v.SetFloat(f)

		return err == nil
	}

	v.SetBool(text == "true")

	return text == "true" || text == "false"
}

func decodeBase64(t tree, at place) ([]byte, error) {
	s, ok := t.(string)

	b, err := base64.StdEncoding.DecodeString(s)
	if !ok || err != nil {
		return nil, invalid(at, "want a base64 string")
	}

	return b, nil
}

func (e *editor) text(t tree, v reflect.Value, at place) error {
	if name, encoded := only(t); name == "base64" {
		b, err := decodeBase64(encoded, at)
		v.SetString(string(b))

		return err
	}

	s, ok := t.(string)
	if !ok {
		return invalid(at, "want a string")
	}

	if _, known := e.view.originals[reference{text: s}]; !known && strings.HasPrefix(s, maskPrefix) {
		return invalid(at, "this field is not masked, and cannot take a placeholder")
	}

	v.SetString(s)

	return nil
}

func (e *editor) leaf(t tree, v reflect.Value, at place) error {
	ref := reference{typ: v.Type(), text: format(t)}

	_, unchanged := e.view.originals[ref]
	if s, _ := t.(string); unchanged || strings.HasPrefix(s, opaquePrefix) || strings.HasPrefix(s, maskPrefix) {
		return e.retain(ref, v, at)
	}

	b, err := wirejson.Normalize([]byte(ref.text), v.Type())
	if err != nil {
		return invalid(at, "%v", err)
	}

	if wirejson.Decode(json.NewDecoder(strings.NewReader(string(b))), v.Addr().Interface()) != nil {
		return invalid(at, "want a value of type %s", v.Type())
	}

	return nil
}

func (e *editor) list(t tree, v reflect.Value, at place) error {
	list, ok := t.([]tree)
	if !ok {
		return invalid(at, "want a list")
	}

	if v.Kind() == reflect.Slice {
		v.Set(reflect.MakeSlice(v.Type(), len(list), len(list)))
	}

	if len(list) != v.Len() {
		return invalid(at, "%d elements, want %d", len(list), v.Len())
	}

	for i := range list {
		if err := e.value(list[i], v.Index(i), at.element(i)); err != nil {
			return err
		}
	}

	return nil
}

func (e *editor) entries(t tree, v reflect.Value, at place) error {
	v.Set(reflect.MakeMap(v.Type()))

	switch t := t.(type) {
	case object:
		for _, name := range slices.Sorted(maps.Keys(t)) {
			if err := e.entry(name, t[name], v, at.member(name)); err != nil {
				return err
			}
		}
	case []tree:
		for i := range t {
			pair, _ := t[i].(object)
			if !slices.Equal(slices.Sorted(maps.Keys(pair)), []string{"key", "value"}) {
				return invalid(at.element(i), `want {"key": ..., "value": ...}`)
			}

			if err := e.entry(pair["key"], pair["value"], v, at.element(i)); err != nil {
				return err
			}
		}
	default:
		return invalid(at, "want an object")
	}

	return nil
}

func (e *editor) entry(key, value tree, m reflect.Value, at place) error {
	k, v := reflect.New(m.Type().Key()).Elem(), reflect.New(m.Type().Elem()).Elem()

	if err := errors.Join(e.value(key, k, at), e.value(value, v, at)); err != nil {
		return err
	}

	if !k.Comparable() || m.MapIndex(k).IsValid() {
		return invalid(at, "the key is invalid, or appears twice")
	}

	m.SetMapIndex(k, v)

	return nil
}

func (e *editor) variant(c *wire.Custom, t tree, v reflect.Value, at place) error {
	typ, value := dynamic(c, t)
	if typ == nil {
		return invalid(at, "want an object with one member that names a type: %s", strings.Join(slices.Sorted(maps.Keys(c.Variants)), ", "))
	}

	x := reflect.New(typ).Elem()
	err := e.value(value, x, at.inner())
	v.Set(x)

	return err
}

func (e *editor) structure(l *layout, t tree, v reflect.Value, at place) (err error) {
	members, ok := t.(object)
	if !ok {
		return invalid(at, "want an object")
	}

	for _, name := range slices.Sorted(maps.Keys(members)) {
		if !l.has(name) {
			return invalid(at.member(name), "no such field")
		}
	}

	for i := range l.fields {
		f := &l.fields[i]

		switch member, given := members[f.name]; {
		case given:
			members[f.name], err = e.field(f, member, v.FieldByIndex(f.index), at.member(f.name))
		case f.masked && e.view.JSON != nil:
			err = invalid(at.member(f.name), "the masked field is missing; keep its placeholder, or clear it with null")
		}

		if err != nil {
			return err
		}
	}

	return nil
}
