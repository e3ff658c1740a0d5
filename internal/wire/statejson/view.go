package statejson

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/membudget"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/internal/wire/wirejson"
)

const (
	// MaxBytes is the size limit of a state as JSON.
	MaxBytes = 16 << 20

	maxDepth = 1000
	// The largest integer that tools with floating-point numbers preserve.
	maxExact = 1<<53 - 1

	maskPrefix   = "(masked ."
	opaquePrefix = "(opaque "
)

// A View is a state as an operator sees it. It refers to that state, which must not change while
// the view is in use. The zero value stands for a process without a readable state.
type View struct {
	JSON []byte

	root      reflect.Type
	originals map[reference]original
}

// A reference is text in a view that stands for a value of the state, so that an edit which keeps the text keeps
// the value. It is either the placeholder of a masked field, or the output of [viewer.leaf] for a type. See also [zoneAt].
type reference struct {
	field *field
	typ   reflect.Type
	text  string
}

type original struct {
	value      reflect.Value
	encoded    string // wire encoding, set only by viewer.leaf
	positional bool   // the reference depends on a position, so it is valid only for this exact state
	at         place  // set only for a masked field
}

// The pseudo-fields that hold a whole state.
var plainRoot, maskedRoot = &field{}, &field{masked: true}

func rootOf(t reflect.Type) *field {
	if conceals(t, typeSet{}) {
		return maskedRoot
	}

	return plainRoot
}

// Estimated memory, in bytes.
const (
	originalBytes = 256 // per entry in [View].originals
	entryBytes    = 256 // per map [entry]; also covers its name when an edit is compared with the view
)

// A viewer writes the JSON of a view: compact, and with sorted names.
type viewer struct {
	output

	originals map[reference]original
}

// Show returns the view of the value that state points to.
func Show(state any) (*View, error) { return ShowWithin(state, nil) }

// ShowWithin is [Show], and claims the memory that it needs.
func ShowWithin(state any, memory *membudget.Claim) (*View, error) {
	w, v := &viewer{output{memory: memory}, map[reference]original{}}, reflect.ValueOf(state).Elem()
	w.field(rootOf(v.Type()), v, place{})

	if w.err != nil {
		return nil, w.err
	}

	return &View{JSON: w.json, root: v.Type(), originals: w.originals}, nil
}

func (w *viewer) remember(ref reference, o original) {
	if _, known := w.originals[ref]; known || w.take(originalBytes+len(ref.text)+len(o.encoded)) {
		w.originals[ref] = o
	}
}

func (w *viewer) field(f *field, v reflect.Value, at place) {
	if !f.masked {
		w.value(v, at)

		return
	}

	text := maskPrefix + strings.TrimPrefix(at.String(), ".") + ")"
	w.remember(reference{field: f, text: text}, original{value: v, positional: at.positional, at: at})
	w.quote(text)
}

func (w *viewer) value(v reflect.Value, at place) {
	switch {
	case w.err != nil:
		return
	case at.depth > maxDepth:
		w.err = fmt.Errorf("it is cyclic, or nested more than %d deep: %w", maxDepth, segue.ErrTooLarge)

		return
	case !v.CanAddr():
		v = wire.Addressable(v)
	}

	l := layoutOf(v.Type())
	if l.form >= formBytes && v.Kind() != reflect.Struct && v.Kind() != reflect.Array && v.IsNil() {
		w.write("null")

		return
	}

	switch l.form {
	case formScalar:
		w.scalar(v)
	case formLeaf:
		w.leaf(v)
		w.rememberZone(v, at)
	case formBytes:
		w.binary(v.Bytes())
	case formPointer:
		w.value(v.Elem(), at.inner())
	case formList:
		w.list(v, at)
	case formMap:
		w.entries(v, at)
	case formSection:
		held, _ := wire.HeldIn(v)
		w.value(held, at)
	case formVariant:
		w.variant(l.custom, v, at)
	case formStruct:
		w.structure(l, v, at)
	}
}

func (w *viewer) binary(b []byte) {
	w.write(`"`)

	if w.fits(base64.StdEncoding.EncodedLen(len(b))) {
		w.json = base64.StdEncoding.AppendEncode(w.json, b)
	}

	w.write(`"`)
}

func (w *viewer) scalar(v reflect.Value) {
	number := func(text string, exact bool) {
		if exact {
			w.write(text)
		} else {
			w.quote(text)
		}
	}

	switch {
	case v.CanInt():
		number(strconv.FormatInt(v.Int(), 10), v.Int() >= -maxExact && v.Int() <= maxExact)
	case v.CanUint():
		number(strconv.FormatUint(v.Uint(), 10), v.Uint() <= maxExact)
	case v.CanFloat():
		if b, err := json.Marshal(v.Interface()); err == nil {
			w.writeRaw(b)
		} else {
			w.quote(strconv.FormatFloat(v.Float(), 'g', -1, 64)) // NaN or an infinity
		}
	case v.Kind() == reflect.Bool:
		w.write(strconv.FormatBool(v.Bool()))
	default:
		w.text(v.String())
	}
}

func (w *viewer) text(s string) {
	if strings.HasPrefix(s, maskPrefix) { // remember a string that looks like a placeholder, so that an edit may keep it
		w.remember(reference{text: s}, original{})
	}

	if utf8.ValidString(s) {
		w.quote(s)
	} else if w.take(len(s)) {
		w.write(`{"base64":`)
		w.binary([]byte(s))
		w.write("}")
	}
}

// leaf writes a value that is converted to JSON as a whole, such as a time. That may lose data, so leaf remembers
// the original. It writes a placeholder if the conversion fails, or if a different value already has the same
// JSON.
func (w *viewer) leaf(v reflect.Value) {
	ref := reference{typ: v.Type()}

	b, err := wirejson.Marshal(v.Addr().Interface())
	if err == nil {
		ref.text, err = raw(b).canonical(w.memory)
	}

	if errors.Is(err, segue.ErrMemoryLimit) {
		w.err = err

		return
	}

	encoded, _ := wire.AppendState(nil, v.Addr().Interface()) // an error recurs when the edited state is encoded
	o := original{value: v, encoded: string(encoded)}

	if other, taken := w.originals[ref]; err != nil || (taken && other.encoded != o.encoded) {
		ref.text, o.positional = `"`+opaquePrefix+strconv.Itoa(len(w.originals))+`)"`, true
	}

	w.remember(ref, o)
	w.write(ref.text)
}

func (w *viewer) list(v reflect.Value, at place) {
	w.write("[")

	for i := 0; i < v.Len() && w.err == nil; i++ {
		w.separate()
		w.value(v.Index(i), at.element(i))
	}

	w.write("]")
}

func (w *viewer) structure(l *layout, v reflect.Value, at place) {
	w.write("{")

	for i := range l.fields {
		f := &l.fields[i]
		w.name(f.name)
		w.field(f, v.FieldByIndex(f.index), at.member(f.name))
	}

	w.write("}")
}

type entry struct {
	key, value reflect.Value
	order      []byte
	shown      raw    // the key as JSON
	name       string // its text, if it is a string
}

// sortedEntries returns the entries of a map in the order of their encoded keys. Some placeholders are numbered as
// they are written, and must be the same in every view of a state.
func sortedEntries(v reflect.Value) []entry {
	list := make([]entry, 0, v.Len())

	for key, value := range v.Seq2() {
		order, _ := wire.AppendState(nil, wire.Addressable(key).Addr().Interface()) // any order will do for an invalid key
		list = append(list, entry{key: key, value: value, order: order})
	}

	slices.SortFunc(list, func(a, b entry) int { return bytes.Compare(a.order, b.order) })

	return list
}

// entries writes a map as an object if all its keys are text or numbers, and else as a list of pairs.
func (w *viewer) entries(v reflect.Value, at place) {
	if v.Len() > MaxBytes/4 {
		w.err = errTooLarge
	}

	if !w.take(v.Len() * (entryBytes + int(v.Type().Elem().Size()))) {
		return
	}

	list, named := sortedEntries(v), true
	for i := range list {
		named = w.showKey(&list[i], at.element(i).member("key")) && named
	}

	if !named {
		w.pairs(list, at)

		return
	}

	slices.SortStableFunc(list, func(a, b entry) int { return strings.Compare(a.name, b.name) })
	w.write("{")

	for i := range list {
		w.name(list[i].name)
		w.value(list[i].value, at.member(list[i].name))
	}

	w.write("}")
}

// showKey sets e.shown and e.name, and reports whether the key can be a member name in a JSON object.
func (w *viewer) showKey(e *entry, at place) (named bool) {
	start := len(w.json)
	w.value(e.key, at)

	if w.err != nil {
		return false
	}

	e.shown, w.json = slices.Clone(w.json[start:]), w.json[:start]
	if layoutOf(e.key.Type()).form == formScalar && impliedType(e.shown) == reflect.TypeFor[float64]() {
		e.shown = raw(`"` + string(e.shown) + `"`)
	}

	e.name, named = e.shown.text()

	return named
}

func (w *viewer) pairs(entries []entry, at place) {
	w.write("[")

	for i := range entries {
		w.separate()
		w.write(`{"key":`)
		w.writeRaw(entries[i].shown)
		w.name("value")
		w.value(entries[i].value, at.element(i).member("value"))
		w.write("}")
	}

	w.write("]")
}

// variant writes an interface value as {"name": value}, where name identifies its concrete type. For the type any
// it writes {"$name": value}, or only the value if [impliedType] gives the right type.
func (w *viewer) variant(c *wire.Custom, v reflect.Value, at place) {
	name, err := c.Variant(v)
	if err != nil {
		w.err = fmt.Errorf("%s: %w", at, err)

		return
	}

	if c.Family != wire.FamilyAny {
		w.write("{")
		w.name(name)
		w.value(v.Elem(), at.member(name))
		w.write("}")

		return
	}

	start := len(w.json)
	w.value(v.Elem(), at.inner())

	if t := raw(w.json[start:]); w.err != nil || (impliedType(t) == v.Elem().Type() && !isTagged(t)) {
		return
	}

	if tag := slices.Concat(raw("{"), format("$"+name), raw(":")); w.fits(len(tag)) {
		w.json = slices.Insert(w.json, start, tag...)
		w.write("}")
	}
}

// isTagged reports whether t has the form {"$name": value}; see [viewer.variant].
func isTagged(t raw) bool {
	if !t.is('{') {
		return false
	}

	c := t.open()
	name, _ := c.next().text()

	return strings.HasPrefix(name, "$") && c.next() != nil && c.next() == nil
}

// dynamic reverses [viewer.variant]: it returns the concrete type that t selects for an interface, and the JSON of
// the value. The type is nil if the interface has no such variant.
func dynamic(c *wire.Custom, t raw) (reflect.Type, raw) {
	if c.Family == wire.FamilyAny && !isTagged(t) {
		return impliedType(t), t
	}

	name, value := t.only()
	if c.Family == wire.FamilyAny {
		name = name[1:]
	}

	return c.Variants[name], value
}

// impliedType returns the type that encoding/json gives to a value in an empty interface.
func impliedType(t raw) reflect.Type {
	switch t[0] {
	case 'n':
		return nil
	case 't', 'f':
		return reflect.TypeFor[bool]()
	case '"':
		return reflect.TypeFor[string]()
	case '[':
		return reflect.TypeFor[[]any]()
	case '{':
		return reflect.TypeFor[map[string]any]()
	}

	return reflect.TypeFor[float64]()
}
