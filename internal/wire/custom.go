package wire

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"
)

// A Family is a way to encode a type other than by its Go structure. The names are part of
// fingerprints and never change.
type Family string

// The families. The first five are opaque: a value is encoded as one msgpack byte string that only the type's own
// unmarshaler can read.
const (
	FamilyProto   Family = "proto"
	FamilyMsgpack Family = "msgpack"
	FamilyBinary  Family = "binary"
	FamilyGob     Family = "gob"
	FamilyText    Family = "text"
	FamilyCodec   Family = "codec" // a registered codec, encoded as a list of one Custom.Surrogate value
	FamilyOneOf   Family = "oneof" // an interface with declared variants, encoded as [variant name, value] or nil
	FamilyAny     Family = "any"   // an empty interface, encoded like FamilyOneOf with builtinVariants
)

// Custom describes a type that is not encoded by its Go structure. It is immutable. The values
// passed to its methods must be addressable.
type Custom struct {
	Family Family
	// Name identifies the format of an opaque type.
	Name string
	// Variants are the concrete types of an interface, by name.
	Variants map[string]reflect.Type
	// Surrogate is the type that is encoded instead: []byte for the opaque families, nil for
	// an interface.
	Surrogate reflect.Type

	names  map[reflect.Type]string // inverse of Variants
	encode func(v, surrogate reflect.Value) error
	decode func(surrogate, v reflect.Value) error
}

// Encode returns the addressable surrogate of v. A panic in the codec becomes an error.
func (c *Custom) Encode(v reflect.Value) (surrogate reflect.Value, err error) {
	surrogate = reflect.New(c.Surrogate).Elem()

	return surrogate, contain(v.Type(), func() error { return c.encode(v, surrogate) })
}

// Decode reverses [Custom.Encode] into the zero value v, which may retain the surrogate.
func (c *Custom) Decode(surrogate, v reflect.Value) error {
	return contain(v.Type(), func() error { return c.decode(surrogate, v) })
}

// Variant returns the name of the variant in the non-nil interface v.
func (c *Custom) Variant(v reflect.Value) (string, error) {
	name, ok := c.names[v.Elem().Type()]
	if !ok {
		return "", refuse(Unsupported, -1, "%v is not a variant of %v; declare it with schema.Variants on a named interface type",
			v.Elem().Type(), v.Type())
	}

	return name, nil
}

// contain runs application code for type t and reports its error or panic as class [Codec].
func contain(t reflect.Type, f func() error) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("panic: %v", r)
		}

		if err != nil {
			err = &Error{Class: Codec, Offset: -1, Detail: t.String(), Err: err}
		}
	}()

	return f()
}

// Addressable returns a shallow, addressable copy of v.
func Addressable(v reflect.Value) reflect.Value {
	c := reflect.New(v.Type()).Elem()
	c.Set(v)

	return c
}

// customs holds the registered and the detected encodings. A type that is already in use without a custom encoding
// has a nil entry, so that a late registration cannot change its encoding.
var customs sync.Map // reflect.Type -> *Custom

// CustomOf returns the custom encoding of t, or nil if it has none.
func CustomOf(t reflect.Type) *Custom {
	known, _ := customs.Load(t)
	if c, ok := known.(*Custom); ok {
		return c
	}

	if t.Kind() == reflect.Interface && t.NumMethod() == 0 {
		return newUnion(FamilyAny, builtinVariants())
	}

	return detectOpaque(t)
}

// builtinVariants returns the types that an empty interface may hold. Fingerprints cover the [Family] but not this
// set, so adding a type requires a new family: otherwise releases with different sets would appear compatible.
func builtinVariants() map[string]reflect.Type {
	variants := map[string]reflect.Type{
		"list": reflect.TypeFor[[]any](), "map": reflect.TypeFor[map[string]any](), "bytes": reflect.TypeFor[[]byte](),
		"number": reflect.TypeFor[json.Number](),
	}

	for _, v := range []any{
		false, "", 0, int8(0), int16(0), int32(0), int64(0), uint(0), uint8(0), uint16(0), uint32(0), uint64(0),
		float32(0), 0.0, time.Unix(0, 0), time.Second,
	} {
		t := reflect.TypeOf(v)
		variants[t.Name()] = t
		variants["map:"+t.Name()] = reflect.MapOf(reflect.TypeFor[string](), t)

		if t.Kind() != reflect.Uint8 {
			variants["list:"+t.Name()] = reflect.SliceOf(t)
		}
	}

	variants["list:map"] = reflect.TypeFor[[]map[string]any]()

	return variants
}

func newUnion(f Family, variants map[string]reflect.Type) *Custom {
	c := &Custom{Family: f, Variants: variants, names: make(map[reflect.Type]string, len(variants))}
	for name, t := range variants {
		c.names[t] = name
	}

	return c
}

// RegisterVariants declares the concrete types of the interface t.
func RegisterVariants(t reflect.Type, variants map[string]reflect.Type) error {
	c := newUnion(FamilyOneOf, variants)
	_, untyped := c.names[nil]

	switch {
	case t.Kind() != reflect.Interface || t.Name() == "":
		return fmt.Errorf("%v is not a named interface type", t)
	case len(variants) == 0 || untyped || variants[""] != nil:
		return fmt.Errorf("%v needs at least one variant, each with a name and a non-nil example", t)
	case len(c.names) != len(variants):
		return fmt.Errorf("two variants of %v have the same Go type", t)
	}

	return register(t, c)
}

// RegisterCodec causes values of type T to be encoded as values of type S.
func RegisterCodec[T, S any](encode func(*T) (S, error), decode func(S, *T) error) error {
	t := reflect.TypeFor[T]()

	switch {
	case encode == nil || decode == nil:
		return errors.New("a codec needs both an encode and a decode function")
	case t.PkgPath() == "" || t == reflect.TypeFor[S]() || HeldBy(t) != nil ||
		slices.Contains([]reflect.Type{reflect.TypeFor[time.Time](), reflect.TypeFor[time.Duration]()}, t):
		return fmt.Errorf("the encoding of %v cannot be replaced; define a named type for the codec", t)
	}

	return register(t, &Custom{
		Family: FamilyCodec, Surrogate: reflect.TypeFor[S](),
		encode: func(v, s reflect.Value) (err error) {
			*addressAs[*S](s), err = encode(addressAs[*T](v))

			return err
		},
		decode: func(s, v reflect.Value) error { return decode(*addressAs[*S](s), addressAs[*T](v)) },
	})
}

// addressAs returns the address of v as a P. The caller must know that the type assertion holds.
func addressAs[P any](v reflect.Value) P {
	p, _ := reflect.TypeAssert[P](v.Addr())

	return p
}

// register sets the encoding of t. Repeating a registration is allowed, because a program may define the same kind
// more than once.
func register(t reflect.Type, c *Custom) error {
	known, _ := customs.LoadOrStore(t, c)

	if k, ok := known.(*Custom); !ok || k == nil || k.Family != c.Family ||
		k.Surrogate != c.Surrogate || !maps.Equal(k.Variants, c.Variants) {
		return fmt.Errorf("%v is already in use with another encoding; declare it before its first use, and the same way everywhere", t)
	}

	return nil
}

// IsLock reports whether a field of type t is a mutex, which is never encoded.
func IsLock(t reflect.Type) bool {
	return t == reflect.TypeFor[sync.Mutex]() || t == reflect.TypeFor[sync.RWMutex]()
}
