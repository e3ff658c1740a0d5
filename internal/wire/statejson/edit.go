package statejson

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/segue-cluster/segue/internal/base/membudget"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/internal/wire/wirejson"
)

// newMasked stands for a new value of a masked field in a [Change], whether or not it equals the old one.
const newMasked = "(new masked value)"

// An Edit is JSON that is to replace a state.
type Edit struct {
	JSON []byte
	// Exact says that the JSON was edited from the same state as the [View] to which it is applied. Otherwise list
	// elements may have shifted, so placeholders that identify a hidden value by its position are refused.
	Exact bool
	// Blind leaves a masked field zero if the JSON has its placeholder, instead of retaining its current value.
	Blind bool
	// Memory is charged for the work, and may be nil.
	Memory *membudget.Claim
}

// copies is the number of copies of the decoded state in memory while the caller validates it.
const copies = 2

// An editor decodes an edit.
type editor struct {
	Edit

	view    *View
	secrets []raw // the new values of masked fields, as subslices of Edit.JSON
}

// Apply decodes an edit into the zero value that state points to, which may then share memory with the viewed
// state. It returns up to maxChanges changes and their total number. No error quotes a value.
func (w *View) Apply(edit Edit, state any) (changes []Change, total int, err error) {
	t, err := parse(edit.JSON, edit.Memory)
	if err == nil {
		err = edit.Memory.Take((copies + 1) * len(t)) // the strings in each decoded copy, plus the encoded state
	}

	e, v := editor{Edit: edit, view: w}, reflect.ValueOf(state).Elem()
	if err == nil {
		err = e.field(rootOf(v.Type()), t, v, place{})
	}

	var d differ
	if err == nil && w.JSON != nil {
		d.compare(w.JSON, e.redact(t), place{})
	}

	return d.changes, d.total, err
}

// redact returns the JSON of the whole edit with each secret replaced by [newMasked]. A secret is a subslice of
// whole, so the difference of their capacities is its offset.
func (e *editor) redact(whole raw) (out raw) {
	if len(e.secrets) == 0 {
		return whole
	}

	slices.SortFunc(e.secrets, func(a, b raw) int { return cmp.Compare(cap(b), cap(a)) })

	copied := 0

	for _, secret := range e.secrets {
		if start := cap(whole) - cap(secret); start >= copied { // skip a secret nested in the previous secret
			out = append(append(out, whole[copied:start]...), `"`+newMasked+`"`...)
			copied = start + len(secret)
		}
	}

	return append(out, whole[copied:]...)
}

// claim charges the memory of count new values of type t to Edit.Memory.
func (e *editor) claim(t reflect.Type, count int) error {
	return e.Memory.Take(copies * count * int(t.Size()))
}

func invalid(at place, format string, args ...any) error {
	return fmt.Errorf("%s: %s", wire.Clip(at.String(), maxText), fmt.Sprintf(format, args...))
}

func (e *editor) field(f *field, t raw, v reflect.Value, at place) error {
	if !f.masked {
		return e.value(t, v, at)
	}

	text, _ := t.text()

	switch {
	case !strings.HasPrefix(text, maskPrefix):
		if err := e.Memory.Take(wirejson.NameBytes); err != nil {
			return err
		}

		e.secrets = append(e.secrets, t)

		return e.value(t, v, at)
	case e.Blind:
		return nil
	}

	return e.retain(reference{field: f, text: text}, v, at)
}

// retain sets v to the value of the viewed state that was shown as ref, such as the value behind a placeholder.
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

func (e *editor) value(t raw, v reflect.Value, at place) error {
	l := layoutOf(v.Type())

	switch {
	case at.depth > maxDepth:
		return invalid(at, "nested more than %d deep", maxDepth)
	case t.is('n') && l.form != formLeaf:
		return nil
	}

	switch l.form {
	case formScalar:
	case formLeaf:
		defer e.restoreZone(t, v, at)

		return e.leaf(t, v, at)
	case formBytes:
		b, err := decodeBase64(t, at)
		v.SetBytes(b)

		return err
	case formPointer:
		return e.pointer(t, v, at)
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

	if (v.CanInt() || v.CanUint()) && bytes.ContainsAny(t, ".eE") { // such as 5.0 or 1e3
		whole, _ := wirejson.Normalize(t, reflect.TypeFor[int64]()) // nil for a fraction, which setScalar refuses
		t = bytes.TrimSpace(whole)
	}

	if quoted, _ := t.text(); !setScalar(cmp.Or(quoted, string(t)), v) {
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

func decodeBase64(t raw, at place) ([]byte, error) {
	s, ok := t.text()

	b, err := base64.StdEncoding.DecodeString(s)
	if !ok || err != nil {
		return nil, invalid(at, "want a base64 string")
	}

	return b, nil
}

func (e *editor) text(t raw, v reflect.Value, at place) error {
	if name, encoded := t.only(); name == "base64" {
		b, err := decodeBase64(encoded, at)
		v.SetString(string(b))

		return err
	}

	s, ok := t.text()
	if !ok {
		return invalid(at, "want a string")
	}

	if _, known := e.view.originals[reference{text: s}]; !known && strings.HasPrefix(s, maskPrefix) {
		return invalid(at, "this field is not masked, and cannot take a placeholder")
	}

	v.SetString(s)

	return nil
}

func (e *editor) leaf(t raw, v reflect.Value, at place) error {
	text, err := t.canonical(e.Memory)
	if err != nil {
		return err
	}

	ref := reference{typ: v.Type(), text: text}

	_, unchanged := e.view.originals[ref]
	if s, _ := t.text(); unchanged || strings.HasPrefix(s, opaquePrefix) || strings.HasPrefix(s, maskPrefix) {
		return e.retain(ref, v, at)
	}

	if err := e.Memory.Take(copies * wirejson.Footprint(t, v.Type())); err != nil {
		return err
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

func (e *editor) pointer(t raw, v reflect.Value, at place) error {
	if err := e.claim(v.Type().Elem(), 1); err != nil {
		return err
	}

	v.Set(reflect.New(v.Type().Elem()))

	return e.value(t, v.Elem(), at.inner())
}

func (e *editor) list(t raw, v reflect.Value, at place) error {
	if !t.is('[') {
		return invalid(at, "want a list")
	}

	length, elements := t.length(), t.open()

	if v.Kind() == reflect.Slice {
		if err := e.claim(v.Type().Elem(), length); err != nil {
			return err
		}

		v.Set(reflect.MakeSlice(v.Type(), length, length))
	}

	if length != v.Len() {
		return invalid(at, "%d elements, want %d", length, v.Len())
	}

	for i := range length {
		if err := e.value(elements.next(), v.Index(i), at.element(i)); err != nil {
			return err
		}
	}

	return nil
}

func (e *editor) entries(t raw, v reflect.Value, at place) error {
	if !t.is('{') && !t.is('[') {
		return invalid(at, "want an object")
	}

	v.Set(reflect.MakeMap(v.Type()))

	c, err := t.open(), e.Memory.Take(copies*wirejson.MapBytes)

	for i, item := 0, c.next(); item != nil && err == nil; i, item = i+1, c.next() {
		if t.is('{') {
			name, _ := item.text()
			err = e.entry(item, c.next(), v, at.member(name), at.member(name))
		} else {
			err = e.pair(item, v, at.element(i))
		}
	}

	return err
}

func (e *editor) pair(t raw, m reflect.Value, at place) error {
	pair := maps.Collect(t.members())
	if len(pair) != 2 || pair["key"] == nil || pair["value"] == nil {
		return invalid(at, `want {"key": ..., "value": ...}`)
	}

	return e.entry(pair["key"], pair["value"], m, at.member("key"), at.member("value"))
}

func (e *editor) entry(key, value raw, m reflect.Value, at, valueAt place) error {
	if err := e.Memory.Take(2 * copies * int(m.Type().Key().Size()+m.Type().Elem().Size())); err != nil { // a map has spare slots
		return err
	}

	k, v := reflect.New(m.Type().Key()).Elem(), reflect.New(m.Type().Elem()).Elem()

	if err := errors.Join(e.value(key, k, at), e.value(value, v, valueAt)); err != nil {
		return err
	}

	if !k.Comparable() || m.MapIndex(k).IsValid() {
		return invalid(at, "the key is invalid, or appears twice")
	}

	m.SetMapIndex(k, v)

	return nil
}

func (e *editor) variant(c *wire.Custom, t raw, v reflect.Value, at place) error {
	typ, value := dynamic(c, t)
	if typ == nil {
		return invalid(at, "want an object with one member that names a type: %s", strings.Join(slices.Sorted(maps.Keys(c.Variants)), ", "))
	}

	if err := e.claim(typ, 1); err != nil {
		return err
	}

	inner := at.inner()
	if name, _ := t.only(); c.Family != wire.FamilyAny {
		inner = at.member(name)
	}

	x := reflect.New(typ).Elem()
	err := e.value(value, x, inner)
	v.Set(x)

	return err
}

func (e *editor) structure(l *layout, t raw, v reflect.Value, at place) (err error) {
	if !t.is('{') {
		return invalid(at, "want an object")
	}

	members := map[string]raw{}

	for name, member := range t.members() {
		if !l.has(name) {
			return invalid(at.member(name), "no such field")
		}

		members[name] = member
	}

	for i := range l.fields {
		f := &l.fields[i]

		switch member, given := members[f.name]; {
		case given:
			err = e.field(f, member, v.FieldByIndex(f.index), at.member(f.name))
		case f.masked && e.view.JSON != nil:
			err = invalid(at.member(f.name), "the masked field is missing; keep its placeholder, or clear it with null")
		}

		if err != nil {
			return err
		}
	}

	return nil
}
