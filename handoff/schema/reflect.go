package schema

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue/internal/wire"
)

// maxShapeNodes bounds the size of one shape: a type that names the same struct
// in many places is spelled out in each.
const maxShapeNodes = 10_000

// ShapeFor returns the shape of T. If T cannot be encoded without losing data, the error names
// the field: an interface without [Variants], a channel, a function, an unexported field that
// is not tagged `msgpack:"-"`, or two fields with one wire name.
func ShapeFor[T any]() (Shape, error) { return shapeOf(reflect.TypeFor[T]()) }

func shapeOf(t reflect.Type) (Shape, error) {
	if (t.Kind() == reflect.Pointer && wire.CustomOf(t.Elem()) == nil) || t.Kind() == reflect.Interface {
		return Shape{}, fmt.Errorf("%s cannot be a top-level state type: use the type that represents it", t)
	}

	if err := wire.CheckType(t); err != nil {
		return Shape{}, err
	}

	return wholeShape(t)
}

// valueShape is like shapeOf for the type of a field, which may also be a pointer or an interface.
func valueShape(t reflect.Type) (Shape, error) {
	if err := wire.CheckType(t); err != nil {
		return Shape{}, err
	}

	if held := wire.HeldBy(t); held != nil { // a container is encoded as the map that it holds
		t = held
	}

	return wholeShape(t)
}

func wholeShape(t reflect.Type) (Shape, error) {
	var r reflector
	if t.Kind() != reflect.Struct || t == reflect.TypeFor[time.Time]() || wire.CustomOf(t) != nil {
		n, err := r.node(t, nil)

		return Shape{n}, err
	}

	// Leave the outermost struct out of the path of enclosing types, so that no field's shape refers back to it,
	// even in a recursive type. A lens compares and moves fields one by one, so their shapes must be
	// self-contained.
	n, err := r.structNode(t, nil)

	return Shape{n}, err
}

// A reflector turns a Go type into a shape.
type reflector struct {
	nodes int
}

// node returns the shape of t; path holds the composite types around it, the
// closest last.
func (r *reflector) node(t reflect.Type, path []reflect.Type) (*node, error) {
	r.nodes++
	if r.nodes > maxShapeNodes {
		return nil, fmt.Errorf("the shape has more than %d parts", maxShapeNodes)
	}

	if inner := wire.HeldBy(t); inner != nil { // a container is encoded as the map that it holds
		t = inner
	}

	name, custom := scalarName(t), wire.CustomOf(t)
	if custom != nil {
		name = opaqueName(custom.Family, custom.Name)
	}

	if name != "" {
		return &node{form: formScalar, scalar: name, typ: t}, nil
	}

	if i := slices.Index(path, t); i >= 0 {
		return &node{form: formBack, size: len(path) - i, typ: t}, nil
	}

	path = append(path, t)

	if custom != nil {
		return r.customNode(t, custom, path)
	}

	if t.Kind() == reflect.Struct {
		return r.structNode(t, path)
	}

	n := &node{typ: t}

	var err error

	switch t.Kind() { //nolint:exhaustive // scalars are handled above, and the remaining kinds cannot be encoded
	case reflect.Slice:
		n.form = formList
	case reflect.Array:
		n.form, n.size = formArray, t.Len()
	case reflect.Pointer:
		n.form = formPointer
	case reflect.Map:
		n.form = formMap

		n.key, err = r.node(t.Key(), path)
		if err != nil {
			return nil, inPath("{key}", err)
		}
	default:
		return nil, fmt.Errorf("%s cannot be encoded", t)
	}

	n.elem, err = r.node(t.Elem(), path)
	if err != nil {
		return nil, inPath("[]", err)
	}

	return n, nil
}

// opaqueName returns the scalar name for a custom encoding whose structure is unknown, such as "binary(NAME)". It
// returns "" for codecs and variants, whose shapes have parts.
func opaqueName(f wire.Family, format string) string {
	switch f {
	case wire.FamilyAny:
		return string(f)
	case wire.FamilyProto, wire.FamilyMsgpack, wire.FamilyBinary, wire.FamilyGob, wire.FamilyText:
		var b strings.Builder
		writeName(&b, format)

		return string(f) + "(" + b.String() + ")"
	case wire.FamilyCodec, wire.FamilyOneOf:
	}

	return ""
}

func (r *reflector) customNode(t reflect.Type, c *wire.Custom, path []reflect.Type) (*node, error) {
	n := &node{form: formCustom, scalar: string(c.Family), fields: map[string]Field{}, typ: t}

	parts := c.Variants
	if c.Family == wire.FamilyCodec {
		parts = map[string]reflect.Type{"as": c.Surrogate}
	}

	for _, name := range slices.Sorted(maps.Keys(parts)) {
		part, err := r.node(parts[name], path)
		if err != nil {
			return nil, inPath(name, err)
		}

		n.fields[name] = Field{Shape: Shape{part}}
	}

	return n, nil
}

// scalarName returns the name of a scalar type, or "" for any other. The names must not change, because
// fingerprints depend on them.
func scalarName(t reflect.Type) string {
	if t == reflect.TypeFor[time.Time]() {
		return "time"
	}

	switch t.Kind() { //nolint:exhaustive // other kinds are not scalars
	case reflect.Bool, reflect.String, reflect.Float32, reflect.Float64,
		reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64,
		reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return t.Kind().String()
	case reflect.Int: // treated as 64 bits on every platform
		return "int64"
	case reflect.Uint:
		return "uint64"
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			return "bytes"
		}
	case reflect.Array:
		if t.Elem().Kind() == reflect.Uint8 {
			return fmt.Sprintf("bytes[%d]", t.Len())
		}
	}

	return ""
}

func (r *reflector) structNode(t reflect.Type, path []reflect.Type) (*node, error) {
	n := &node{form: formStruct, fields: make(map[string]Field, t.NumField()), typ: t}

	return n, r.addFields(n, t, path)
}

// addFields adds the fields of struct t to n, those of embedded structs too.
func (r *reflector) addFields(n *node, t reflect.Type, path []reflect.Type) error {
	for f := range t.Fields() {
		tag, err := parseTag(f)
		if err != nil {
			return inPath(f.Name, err)
		}

		switch {
		case tag.skip:
			continue
		case tag.inline:
			if err := r.addFields(n, f.Type, path); err != nil {
				return inPath(f.Name, err)
			}

			continue
		}

		if _, dup := n.fields[tag.name]; dup {
			return inPath(f.Name, fmt.Errorf("two fields have the wire name %q: rename one with a msgpack tag", tag.name))
		}

		elem, err := r.node(f.Type, path)
		if err != nil {
			return inPath(f.Name, err)
		}

		n.fields[tag.name] = Field{Shape: Shape{elem}, OmitEmpty: tag.omitEmpty, hidden: f.Tag.Get("json") == "-"}
	}

	return nil
}

// A pathError says where in a type an error is.
type pathError struct {
	path string
	err  error
}

func (e *pathError) Error() string { return e.path + ": " + e.err.Error() }
func (e *pathError) Unwrap() error { return e.err }

// inPath prepends elem, such as a field name, to the path of err.
func inPath(elem string, err error) error {
	if p, ok := errors.AsType[*pathError](err); ok {
		sep := "."
		if strings.HasPrefix(p.path, "[") || strings.HasPrefix(p.path, "{") {
			sep = ""
		}

		return &pathError{path: elem + sep + p.path, err: p.err}
	}

	return &pathError{path: elem, err: err}
}
