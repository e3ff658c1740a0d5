package schematest

import (
	"maps"
	"reflect"
	"slices"

	"pgregory.net/rapid"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/wire"
)

// encode encodes a user-supplied value of the head, and checks that it decodes to an equal value.
func (s *suite) encode(v any) ([]byte, error) {
	b, err := s.kind.Encode(v)
	if err != nil {
		return nil, err
	}

	return b, schema.Survives(s.kind, v, b, schema.Everything)
}

// examples are the values to draw from for types that reflection cannot construct.
type examples struct {
	values map[reflect.Type][]any
	config rapid.MakeConfig
}

// generatorConfig configures the generator of random states. For types with a custom encoding, the generator picks
// among zero values and the values found in the samples (see [Sample]).
func (s *suite) generatorConfig() rapid.MakeConfig {
	e := examples{values: map[reflect.Type][]any{}, config: rapid.MakeConfig{
		Types: map[reflect.Type]*rapid.Generator[any]{}, Fields: map[reflect.Type]map[string]*rapid.Generator[any]{},
	}}

	for _, name := range slices.Sorted(maps.Keys(s.samples)) {
		if v, err := s.kind.Decode(s.samples[name]); err == nil {
			e.collect(reflect.ValueOf(v))
		}
	}

	e.configure(reflect.TypeOf(s.kind.New()))

	return e.config
}

func (e *examples) collect(v reflect.Value) {
	switch k := v.Kind(); {
	case v.IsZero():
	case wire.CustomOf(v.Type()) != nil:
		e.values[v.Type()] = append(e.values[v.Type()], v.Interface())
	case k == reflect.Pointer:
		e.collect(v.Elem())
	case k == reflect.Struct:
		for f, field := range v.Fields() {
			if f.IsExported() && f.Tag.Get("msgpack") != "-" {
				e.collect(field)
			}
		}
	case k == reflect.Slice || k == reflect.Array || k == reflect.Map:
		for key, element := range v.Seq2() {
			e.collect(key)
			e.collect(element)
		}
	}
}

func (e *examples) configure(t reflect.Type) {
	if e.config.Fields[t] != nil {
		return
	}

	e.config.Fields[t] = map[string]*rapid.Generator[any]{}

	switch c, k := wire.CustomOf(t), t.Kind(); {
	case c != nil:
		e.config.Types[t] = rapid.SampledFrom(e.of(t, c))
	case k == reflect.Map:
		e.configure(t.Key())
		e.configure(t.Elem())
	case k == reflect.Pointer || k == reflect.Slice || k == reflect.Array:
		e.configure(t.Elem())
	case k == reflect.Struct:
		for f := range t.Fields() {
			if f.IsExported() && f.Tag.Get("msgpack") != "-" {
				e.configure(f.Type)
			} else {
				e.config.Fields[t][f.Name] = rapid.Just[any](nil)
			}
		}
	}
}

// of returns the values to draw from for t: those found in the samples, and the zero value of t or, for an
// interface, of each declared concrete type. They have distinct encodings and a fixed order, so that a random seed
// reproduces a failure.
func (e *examples) of(t reflect.Type, c *wire.Custom) []any {
	values := e.values[t]
	if c.Variants == nil {
		values = append(values, reflect.Zero(t).Interface())
	}

	for _, variant := range c.Variants {
		if variant.Kind() == reflect.Pointer {
			values = append(values, reflect.New(variant.Elem()).Interface())
		} else {
			values = append(values, reflect.Zero(variant).Interface())
		}
	}

	byEncoding := map[string]any{}

	for _, v := range values {
		typed := reflect.New(t)
		typed.Elem().Set(reflect.ValueOf(v))

		b, _ := wire.AppendState(nil, typed.Interface()) // Run filters out states with a value that cannot be encoded
		byEncoding[string(b)] = v
	}

	values = nil
	for _, b := range slices.Sorted(maps.Keys(byEncoding)) {
		values = append(values, byEncoding[b])
	}

	return values
}
