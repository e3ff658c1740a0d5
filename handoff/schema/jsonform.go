package schema

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/segue-cluster/segue/internal/wire/wirejson"
)

// EncodeJSONAs implements [Mover]. For a version without a declared Go type, fields that the
// head also has use the head's JSON names, and all others their wire names.
func (k *Kind[T]) EncodeJSONAs(v any, to Version) ([]byte, error) { return k.c.encodeJSONAs(v, to) }

// DecodeJSONFrom implements [Mover] and returns a *T. Names are those of
// [Kind.EncodeJSONAs].
func (k *Kind[T]) DecodeJSONFrom(b []byte, from Version) (any, error) {
	return k.c.decodeJSONFrom(b, from)
}

func (c *chain) encodeJSONAs(v any, to Version) ([]byte, error) {
	if q, ok := v.(wirejson.Quoted); ok {
		return c.encodeQuoted(q.Value, to)
	}

	if to == c.head {
		return c.encodeJSON(v)
	}

	raw, err := c.encodeAs(nil, v, to)
	if err != nil {
		return nil, err
	}

	t, err := c.jsonType(to)
	if err != nil {
		return nil, c.start(nil, c.head, to).place(failure(ClassEncode, err))
	}

	old := reflect.New(t).Interface()
	err = unmarshal(raw, old, c.limits)
	if err == nil {
		raw, err = writeJSON(old)
	}

	if err != nil {
		return nil, c.start(nil, c.head, to).place(err)
	}

	return raw, nil
}

// encodeQuoted is like encodeJSONAs, but writes 64-bit and big integers as JSON strings.
func (c *chain) encodeQuoted(v any, to Version) ([]byte, error) {
	b, err := c.encodeJSONAs(v, to)
	if err != nil {
		return nil, err
	}

	t, err := c.jsonType(to)
	if err == nil {
		b, err = wirejson.QuoteIntegers(b, t)
	}

	if err != nil {
		return nil, c.start(nil, c.head, to).place(failure(ClassEncode, err))
	}

	return b, nil
}

func (c *chain) decodeJSONFrom(b []byte, from Version) (any, error) {
	if from == c.head {
		return c.decodeJSON(b)
	}

	t, err := c.jsonType(from)
	if err != nil {
		return nil, c.start(nil, from, c.head).place(failure(ClassDecode, err))
	}

	var raw []byte

	old, err := c.readJSON(b, func() any { return reflect.New(t).Interface() })
	if err == nil {
		raw, err = marshal(old)
	}

	if err != nil {
		return nil, c.start(nil, from, c.head).place(err)
	}

	return c.decodeFrom(nil, raw, from)
}

// jsonType returns the Go type of a version. If none is declared, it builds a type with the same shape.
func (c *chain) jsonType(v Version) (reflect.Type, error) {
	if !c.knows(v) {
		return nil, fmt.Errorf("version %d is outside the supported versions %d to %d", v, c.oldest, c.head)
	}

	if t, ok := c.jsonTypes.Load(v); ok {
		return t.(reflect.Type), nil
	}

	r := c.at(v)

	t := r.typ
	if t == nil {
		t = r.shape.n.remake(c.at(c.head).typ)
	}

	if t == nil {
		return nil, fmt.Errorf("version %d has no Go type: add schema.Was", v)
	}

	if s, err := shapeOf(t); err != nil || !s.Equal(r.shape) {
		return nil, errors.Join(fmt.Errorf("version %d has no Go type: add schema.Was", v), err)
	}

	if err := jsonNames(t); err != nil {
		return nil, err
	}

	c.jsonTypes.Store(v, t)

	return t, nil
}

// remake returns a Go type with shape n, or nil if it cannot build one. The head parameter is the type at the same
// position in the current version, or nil; it supplies the JSON names.
func (n *node) remake(head reflect.Type) reflect.Type {
	if n.form == formScalar || n.form == formBack || n.form == formCustom || (n.form == formStruct && n.typ != nil) {
		return n.typ
	}

	if n.form == formStruct {
		return n.remakeStruct(head)
	}

	var inner reflect.Type
	if head != nil && slices.Contains([]reflect.Kind{reflect.Slice, reflect.Array, reflect.Map, reflect.Pointer}, head.Kind()) {
		inner = head.Elem()
	}

	elem := n.elem.remake(inner)

	switch {
	case elem == nil:
		return nil
	case n.typ != nil && n.typ.Elem() == elem:
		return n.typ
	case n.form == formList:
		return reflect.SliceOf(elem)
	case n.form == formArray:
		return reflect.ArrayOf(n.size, elem)
	case n.form == formPointer:
		return reflect.PointerTo(elem)
	case n.key.typ != nil:
		return reflect.MapOf(n.key.typ, elem)
	}

	return nil
}

func (n *node) remakeStruct(head reflect.Type) reflect.Type {
	now := map[string]reflect.StructField{}
	if head != nil && head.Kind() == reflect.Struct {
		for _, f := range reflect.VisibleFields(head) {
			if tag, err := parseTag(f); err == nil && !tag.skip && !tag.inline {
				now[tag.name] = f
			}
		}
	}

	var fields []reflect.StructField

	for i, name := range slices.Sorted(maps.Keys(n.fields)) {
		f := n.fields[name]
		same, known := now[name]

		t := f.Shape.n.remake(same.Type)
		if t == nil {
			return nil
		}

		jsonName, options, _ := strings.Cut(same.Tag.Get("json"), ",")
		if jsonName == "" || !known {
			jsonName = name
		}

		jsonTag := jsonName + "," + options
		if same.Tag.Get("json") == "-" || (!known && f.hidden) { // with a comma, it would name the field "-" instead of hiding it
			jsonTag = "-"
		}

		wireName := name
		if f.OmitEmpty {
			wireName += ",omitempty"
		}

		fields = append(fields, reflect.StructField{
			Name: "F" + strconv.Itoa(i), Type: t,
			Tag: reflect.StructTag(fmt.Sprintf("json:%q msgpack:%q", jsonTag, wireName)),
		})
	}

	return reflect.StructOf(fields)
}
