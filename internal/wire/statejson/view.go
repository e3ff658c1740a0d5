package statejson

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/segue-cluster/segue"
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

// A tree is JSON as encoding/json decodes it, with [json.Number] for numbers.
type (
	tree   = any
	object = map[string]tree
)

// A View is a state as an operator sees it. It refers to that state, which must not change while
// the view is in use. The zero value stands for a process without a readable state.
type View struct {
	JSON []byte

	tree      tree
	originals map[reference]original
	size      int // a lower bound of len(JSON)
}

// A reference is text that stands for an original value, in one masked field or in one type.
type reference struct {
	field *field
	typ   reflect.Type
	text  string
}

type original struct {
	value      reflect.Value
	encoded    string // of a leaf
	positional bool   // in another state, the reference may stand for another value
}

// A place is a position in a tree.
type place struct {
	path       string // in the syntax of jq, but empty for the root
	depth      int
	positional bool // in a list
}

var identifier = regexp.MustCompile(`^[A-Za-z_]\w*$`)

func (p place) member(name string) place {
	if !identifier.MatchString(name) {
		name = strconv.Quote(name)
	}

	return place{p.path + "." + name, p.depth + 1, p.positional}
}

func (p place) element(i int) place {
	return place{p.String() + "[" + strconv.Itoa(i) + "]", p.depth + 1, true}
}

func (p place) inner() place { return place{p.path, p.depth + 1, p.positional} }

// String returns the path.
func (p place) String() string {
	if p.path == "" {
		return "."
	}

	return p.path
}

// The pseudo-fields that hold a whole state.
var plainRoot, maskedRoot = &field{}, &field{masked: true}

func rootOf(t reflect.Type) *field {
	if conceals(t, typeSet{}) {
		return maskedRoot
	}

	return plainRoot
}

var errTooLarge = fmt.Errorf("it has more than %d MiB as JSON: %w", MaxBytes>>20, segue.ErrTooLarge)

// Show returns the view of the value that state points to.
func Show(state any) (*View, error) {
	w, v := &View{originals: map[reference]original{}}, reflect.ValueOf(state).Elem()

	t, err := w.field(rootOf(v.Type()), v, place{})
	if err != nil {
		return nil, err
	}

	w.tree, w.JSON = t, []byte(format(t))
	if len(w.JSON) > MaxBytes {
		return nil, errTooLarge
	}

	return w, nil
}

// format returns a tree as compact JSON with sorted names.
func format(t tree) string {
	var b strings.Builder

	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	_ = enc.Encode(t) // every tree can be encoded

	return strings.TrimSuffix(b.String(), "\n")
}

func parse(b []byte) (t tree, err error) {
	dec := json.NewDecoder(bytes.NewReader(b))
	dec.UseNumber()
	err = dec.Decode(&t)

	return t, err
}

func (w *View) field(f *field, v reflect.Value, at place) (tree, error) {
	if !f.masked {
		return w.value(v, at)
	}

	text := maskPrefix + strings.TrimPrefix(at.path, ".") + ")"
	w.originals[reference{field: f, text: text}] = original{value: v, positional: at.positional}
	w.size += len(text)

	return text, nil
}

func (w *View) value(v reflect.Value, at place) (tree, error) {
	switch w.size += 2; {
	case w.size > MaxBytes:
		return nil, errTooLarge
	case at.depth > maxDepth:
		return nil, fmt.Errorf("it is cyclic, or nested more than %d deep: %w", maxDepth, segue.ErrTooLarge)
	case !v.CanAddr():
		v = wire.Addressable(v)
	}

	l := layoutOf(v.Type())
	if l.form >= formBytes && v.Kind() != reflect.Struct && v.Kind() != reflect.Array && v.IsNil() {
		return tree(nil), nil
	}

	switch l.form {
	case formScalar:
	case formLeaf:
		return w.leaf(v), nil
	case formBytes:
		w.size += v.Len()

		return base64.StdEncoding.EncodeToString(v.Bytes()), nil
	case formPointer:
		return w.value(v.Elem(), at.inner())
	case formList:
		return w.list(v, at)
	case formMap:
		return w.entries(v, at)
	case formSection:
		held, _ := wire.HeldIn(v)

		return w.value(held, at)
	case formVariant:
		return w.variant(l.custom, v, at)
	case formStruct:
		return w.structure(l, v, at)
	}

	return w.scalar(v), nil
}

func (w *View) scalar(v reflect.Value) tree {
	number := func(text string, exact bool) tree {
		if exact {
			return json.Number(text)
		}

		return text
	}

	switch {
	case v.CanInt():
		return number(strconv.FormatInt(v.Int(), 10), v.Int() >= -maxExact && v.Int() <= maxExact)
	case v.CanUint():
		return number(strconv.FormatUint(v.Uint(), 10), v.Uint() <= maxExact)
	case v.CanFloat():
		if b, err := json.Marshal(v.Interface()); err == nil {
			return json.Number(b)
		}

		return strconv.FormatFloat(v.Float(), 'g', -1, 64) // NaN or an infinity
	case v.Kind() == reflect.Bool:
		return v.Bool()
	}

	s := v.String()
	w.size += len(s)

	if strings.HasPrefix(s, maskPrefix) { // it only resembles a placeholder
		w.originals[reference{text: s}] = original{}
	}

	if !utf8.ValidString(s) {
		return object{"base64": base64.StdEncoding.EncodeToString([]byte(s))}
	}

	return s
}

// leaf returns the JSON of a value and remembers what it stands for. A value that has no JSON, or
// the same as a different value, gets a placeholder.
func (w *View) leaf(v reflect.Value) tree {
	var t tree

	b, err := wirejson.Marshal(v.Addr().Interface())
	if err == nil {
		t, err = parse(b)
	}

	encoded, _ := wire.AppendState(nil, v.Addr().Interface()) // an edit that retains the value reports the error
	ref, o := reference{typ: v.Type(), text: format(t)}, original{value: v, encoded: string(encoded)}

	if other, taken := w.originals[ref]; err != nil || taken && other.encoded != o.encoded {
		t = opaquePrefix + strconv.Itoa(len(w.originals)) + ")"
		ref.text, o.positional = format(t), true
	}

	w.originals[ref] = o
	w.size += len(ref.text)

	return t
}

func (w *View) list(v reflect.Value, at place) (_ tree, err error) {
	if v.Len() > MaxBytes/2 {
		return nil, errTooLarge
	}

	list := make([]tree, v.Len())
	for i := range list {
		if list[i], err = w.value(v.Index(i), at.element(i)); err != nil {
			return nil, err
		}
	}

	return list, nil
}

func (w *View) structure(l *layout, v reflect.Value, at place) (_ tree, err error) {
	members := make(object, len(l.fields))

	for i := range l.fields {
		f := &l.fields[i]
		w.size += len(f.name)

		if members[f.name], err = w.field(f, v.FieldByIndex(f.index), at.member(f.name)); err != nil {
			return nil, err
		}
	}

	return members, nil
}

type entry struct {
	key, value reflect.Value
	order      []byte
	shown      tree // the key
}

// sortedEntries returns the entries of a map in an order that makes placeholders reproducible.
func sortedEntries(v reflect.Value) []entry {
	list := make([]entry, 0, v.Len())

	for key, value := range v.Seq2() {
		order, _ := wire.AppendState(nil, wire.Addressable(key).Addr().Interface()) // any order will do for an invalid key
		list = append(list, entry{key: key, value: value, order: order})
	}

	slices.SortFunc(list, func(a, b entry) int { return bytes.Compare(a.order, b.order) })

	return list
}

// entries returns a map as an object if all its keys are text or integers, and else as a list of pairs.
func (w *View) entries(v reflect.Value, at place) (_ tree, err error) {
	if v.Len() > MaxBytes/4 {
		return nil, errTooLarge
	}

	list, named := sortedEntries(v), true

	for i := range list {
		e := &list[i]
		if e.shown, err = w.value(e.key, at.element(i).member("key")); err != nil {
			return nil, err
		}

		if n, ok := e.shown.(json.Number); ok && layoutOf(e.key.Type()).form == formScalar {
			e.shown = n.String()
		}

		_, text := e.shown.(string)
		named = named && text
	}

	if !named {
		return w.pairs(list, at)
	}

	members := make(object, len(list))

	for _, e := range list {
		name := e.shown.(string)
		if members[name], err = w.value(e.value, at.member(name)); err != nil {
			return nil, err
		}
	}

	return members, nil
}

func (w *View) pairs(entries []entry, at place) (tree, error) {
	list := make([]tree, len(entries))

	for i, e := range entries {
		value, err := w.value(e.value, at.element(i).member("value"))
		if err != nil {
			return nil, err
		}

		list[i] = object{"key": e.shown, "value": value}
	}

	return list, nil
}

// variant returns an interface as {"name": value}. An empty interface has {"$name": value}, or
// only the value if that implies the type.
func (w *View) variant(c *wire.Custom, v reflect.Value, at place) (tree, error) {
	name, err := c.Variant(v)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", at, err)
	}

	if c.Family != wire.FamilyAny {
		t, err := w.value(v.Elem(), at.member(name))

		return object{name: t}, err
	}

	t, err := w.value(v.Elem(), at.inner())
	if typ, _ := dynamic(c, t); typ == v.Elem().Type() && !isTagged(t) {
		return t, err
	}

	return object{"$" + name: t}, err
}

// isTagged reports whether a value of an empty interface names its type.
func isTagged(t tree) bool {
	name, _ := only(t)

	return strings.HasPrefix(name, "$")
}

// only returns the member of an object that has exactly one.
func only(t tree) (string, tree) {
	if members, ok := t.(object); ok && len(members) == 1 {
		for name, value := range members {
			return name, value
		}
	}

	return "", nil
}

// dynamic returns the type and the value that JSON gives to an interface. The type is nil if
// there is no such variant.
func dynamic(c *wire.Custom, t tree) (reflect.Type, tree) {
	name, value := only(t)

	switch _, number := t.(json.Number); {
	case c.Family != wire.FamilyAny:
		return c.Variants[name], value
	case isTagged(t):
		return c.Variants[name[1:]], value
	case number:
		return reflect.TypeFor[float64](), t
	}

	return reflect.TypeOf(t), t
}
