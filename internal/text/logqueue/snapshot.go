package logqueue

import (
	"bytes"
	"encoding"
	"encoding/json"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
)

// detach returns an attribute that refers to no memory which its caller may change. Errors count as immutable.
func detach(a slog.Attr) slog.Attr {
	a.Value = a.Value.Resolve()

	if a.Value.Kind() == slog.KindGroup {
		group := slices.Clone(a.Value.Group())
		for i := range group {
			group[i] = detach(group[i])
		}

		return slog.GroupAttrs(a.Key, group...)
	}

	if a.Value.Kind() != slog.KindAny {
		return a
	}

	value := a.Value.Any()
	_, isError := value.(error)

	switch v := reflect.ValueOf(value); {
	case value == nil || isError || !hasReferences(v.Type()):
		return a
	case v.Kind() == reflect.Slice && v.IsNil():
		return a
	case v.Kind() == reflect.Slice && !hasReferences(v.Type().Elem()):
		return slog.Any(a.Key, reflect.AppendSlice(reflect.MakeSlice(v.Type(), 0, v.Len()), v).Interface())
	}

	return slog.Any(a.Key, snapshotOf(value))
}

func hasReferences(t reflect.Type) bool {
	if t.Kind() == reflect.Array {
		return hasReferences(t.Elem())
	}

	if t.Kind() != reflect.Struct {
		return slices.Contains([]reflect.Kind{reflect.Map, reflect.Slice, reflect.Pointer, reflect.Interface, reflect.Func}, t.Kind())
	}

	for field := range t.Fields() {
		if hasReferences(field.Type) {
			return true
		}
	}

	return false
}

// A snapshot holds a value as the text and JSON handlers of package slog would write it.
type snapshot struct {
	text    string
	json    []byte
	jsonErr error
}

func snapshotOf(value any) (s snapshot) {
	s.text = fmt.Sprintf("%+v", value)

	if m, ok := value.(encoding.TextMarshaler); ok {
		_ = protect(func() error { // after an error, the text above stays
			text, err := m.MarshalText()
			if err == nil {
				s.text = string(text)
			}

			return err
		})
	}

	var encoded bytes.Buffer

	encoder := json.NewEncoder(&encoded)
	encoder.SetEscapeHTML(false)

	s.jsonErr = protect(func() error { return encoder.Encode(value) })
	s.json = bytes.TrimSpace(encoded.Bytes())

	return s
}

// String implements [fmt.Stringer].
func (s snapshot) String() string { return s.text }

// MarshalJSON implements [json.Marshaler].
func (s snapshot) MarshalJSON() ([]byte, error) { return s.json, s.jsonErr }
