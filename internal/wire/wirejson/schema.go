package wirejson

import (
	"encoding"
	"encoding/json"
	"reflect"
	"regexp"
	"strconv"
	"strings"
)

// A Schema is an OpenAPI 3.0 schema object. The zero value allows any JSON.
type Schema struct {
	Ref                  string             `json:"$ref,omitempty"`
	AllOf                []*Schema          `json:"allOf,omitempty"`
	AnyOf                []*Schema          `json:"anyOf,omitempty"`
	Enum                 []string           `json:"enum,omitempty"`
	Type                 string             `json:"type,omitempty"`
	Format               string             `json:"format,omitempty"`
	Default              *int               `json:"default,omitempty"`
	Nullable             bool               `json:"nullable,omitempty"`
	Minimum              *int               `json:"minimum,omitempty"`
	Items                *Schema            `json:"items,omitempty"`
	Properties           map[string]*Schema `json:"properties,omitempty"`
	Required             []string           `json:"required,omitempty"`
	AdditionalProperties *Schema            `json:"additionalProperties,omitempty"`
	MinProperties        int                `json:"minProperties,omitempty"`
	MaxProperties        int                `json:"maxProperties,omitempty"`
}

// Schemas derives schemas from Go types. Named structs become components of an OpenAPI document.
type Schemas struct {
	// NullLists allows null for slices and maps in output, which is how nil ones are encoded.
	NullLists bool
	// Components collects the named schemas that the results refer to.
	Components map[string]*Schema

	names  map[schemaKey]string
	active map[reflect.Type]bool // types whose inline schemas are being built, to detect recursion
}

type schemaKey struct {
	typ   reflect.Type
	input bool
}

// Input returns the schema of the JSON that decodes into t. All fields are optional.
func (g *Schemas) Input(t reflect.Type) *Schema { return g.schema(t, true, false) }

// Output returns the schema of the JSON that t encodes to.
func (g *Schemas) Output(t reflect.Type) *Schema { return g.schema(t, false, false) }

// schema describes t. If omitted is set, t is the type of a field that is left out when empty, so nil values do
// not make the schema nullable.
func (g *Schemas) schema(t reflect.Type, input, omitted bool) *Schema {
	if g.names == nil {
		g.Components = map[string]*Schema{}
		g.names = map[schemaKey]string{}
		g.active = map[reflect.Type]bool{}
	}

	v := viewOf(t)
	s := g.reference(v, input)

	nilable := v.typ.Kind() == reflect.Slice || v.typ.Kind() == reflect.Map
	if !omitted && (v.pointer || v.kind == kindVariant || (nilable && g.NullLists)) {
		if s.Ref != "" {
			s = &Schema{AllOf: []*Schema{s}}
		}

		s.Nullable = true
	}

	return s
}

var notInName = regexp.MustCompile(`[\w./-]*\.|\W`) // package paths in type arguments, and punctuation

// reference returns the schema of v, or a $ref to it if v is a named struct or an interface with declared concrete
// types.
func (g *Schemas) reference(v *view, input bool) *Schema {
	base := notInName.ReplaceAllString(v.typ.Name(), "")
	if base == "" || (v.kind != kindStruct && v.kind != kindVariant) {
		if v.typ.Name() != "" {
			if g.active[v.typ] {
				return &Schema{Nullable: true} // a list or map that contains itself
			}

			g.active[v.typ] = true
			defer delete(g.active, v.typ)
		}

		return g.describe(v, input)
	}

	key := schemaKey{v.typ, input}
	if g.names[key] == "" {
		base = strings.ToUpper(base[:1]) + base[1:]
		if input && !strings.HasSuffix(base, "Request") {
			base += "Input"
		}

		name := base
		for n := 2; g.Components[name] != nil; n++ {
			name = base + strconv.Itoa(n)
		}

		s := new(Schema)
		g.names[key], g.Components[name] = name, s // register it first, because the type may be recursive
		*s = *g.describe(v, input)
	}

	return &Schema{Ref: "#/components/schemas/" + g.names[key]}
}

func (g *Schemas) describe(v *view, input bool) *Schema {
	switch v.kind {
	case kindAny:
		return scalarSchema(v)
	case kindBool:
		return &Schema{Type: "boolean"}
	case kindInteger:
		return integerSchema(v.typ)
	case kindBigInteger:
		return &Schema{Type: "integer"}
	case kindNumber:
		return numberSchema(v.typ)
	case kindString:
		return &Schema{Type: "string"}
	case kindBytes:
		return &Schema{Type: "string", Format: "byte"}
	case kindTime:
		return &Schema{Type: "string", Format: "date-time"}
	case kindList:
		return &Schema{Type: "array", Items: g.schema(v.elem, input, false)}
	case kindMap:
		return &Schema{Type: "object", AdditionalProperties: g.schema(v.elem, input, false)}
	case kindStruct, kindVariant:
		return g.object(v, input)
	}

	return &Schema{Nullable: true}
}

func integerSchema(t reflect.Type) *Schema {
	s := &Schema{Type: "integer", Format: "int64"}
	if t.Kind() >= reflect.Uint {
		s.Minimum = new(0)
	}

	switch unsigned := s.Minimum != nil; {
	case t.Bits() == 64 && unsigned:
		s.Format = "uint64"
	case t.Bits() < 32, t.Bits() == 32 && !unsigned:
		s.Format = "int32"
	}

	return s
}

func numberSchema(t reflect.Type) *Schema {
	switch t.Kind() { //nolint:exhaustive // the only other type is json.Number, which has no fixed precision
	case reflect.Float32:
		return &Schema{Type: "number", Format: "float"}
	case reflect.Float64:
		return &Schema{Type: "number", Format: "double"}
	}

	return &Schema{Type: "number"}
}

// scalarSchema describes a type with its own JSON methods. If the type also implements [encoding.TextMarshaler],
// as a decimal does, the JSON of its zero value decides between string and number. Otherwise the schema allows any
// JSON.
func scalarSchema(v *view) (s *Schema) {
	s = &Schema{Nullable: true}

	zero := reflect.New(v.typ).Interface()
	if _, isText := zero.(encoding.TextMarshaler); !isText || !v.ownParse {
		return s
	}

	defer func() { _ = recover() }() // the type's marshaler may panic on the zero value

	switch b, err := json.Marshal(zero); {
	case err != nil:
	case b[0] == '"':
		s = &Schema{Type: "string"}
	case b[0] <= '9':
		s = &Schema{Type: "number"}
	}

	return s
}

func (g *Schemas) object(v *view, input bool) *Schema {
	s := &Schema{Type: "object", Properties: map[string]*Schema{}}
	if v.kind == kindVariant {
		s.MinProperties, s.MaxProperties = 1, 1
	}

	for _, m := range v.members {
		s.Properties[m.name] = g.schema(m.typ, input, m.optional && v.kind == kindStruct)
		if !input && !m.optional {
			s.Required = append(s.Required, m.name)
		}
	}

	return s
}
