package schema

import (
	"bytes"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"

	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/internal/wire/wirejson"
)

// EncodeJSON implements [Codec]. As in encoding/json, a field is named by its json tag, or
// else its Go name. It fails if that differs from the wire name and the field has no json tag.
func (k *Kind[T]) EncodeJSON(v any) ([]byte, error) { return k.c.encodeJSON(v) }

// DecodeJSON implements [Codec] and returns a *T. As in encoding/json, names are case-insensitive
// and null leaves a field at its zero value. In addition, an integer may be written as 5.0 or 1e3,
// and a time with a space for the "T". A repeated name and invalid UTF-8 are errors.
func (k *Kind[T]) DecodeJSON(b []byte) (any, error) { return k.c.decodeJSON(b) }

func (c *chain) encodeJSON(v any) ([]byte, error) {
	p, err := c.pointer(v)
	if err != nil {
		return nil, c.placeAtHead(err)
	}

	if c.jsonErr != nil {
		return nil, c.placeAtHead(failure(ClassEncode, c.jsonErr))
	}

	b, err := writeJSON(p)
	if err != nil {
		return nil, c.placeAtHead(err)
	}

	return b, nil
}

// writeJSON encodes what p points to.
func writeJSON(p any) ([]byte, error) {
	b, err := protect(ClassEncode, func() ([]byte, error) { return wirejson.Marshal(p) })
	if err != nil {
		return nil, withoutPayload(err)
	}

	return b, nil
}

func (c *chain) decodeJSON(b []byte) (any, error) {
	if c.jsonErr != nil {
		return nil, c.placeAtHead(failure(ClassDecode, c.jsonErr))
	}

	v, err := c.readJSON(b, c.newHead)
	if err == nil {
		err = c.loaded(v)
	}

	if err != nil {
		return nil, c.placeAtHead(err)
	}

	return v, nil
}

// readJSON decodes one JSON value strictly into a Go value that zero allocates.
func (c *chain) readJSON(b []byte, zero func() any) (any, error) {
	if len(b) > c.maxBytes {
		return nil, failure(ClassLimit, fmt.Errorf("%d bytes, at most %d are allowed", len(b), c.maxBytes))
	}

	var dec *json.Decoder

	v, err := protect(ClassDecode, func() (v any, err error) {
		v = zero()
		t := reflect.TypeOf(v).Elem()

		b, err = wirejson.Normalize(b, t)
		if err != nil {
			return nil, err
		}

		dec = json.NewDecoder(bytes.NewReader(b))
		if err := wirejson.Decode(dec, v); err != nil {
			return nil, wirejson.Locate(b, t, err)
		}

		return v, nil
	})
	if err != nil {
		return nil, withoutPayload(err)
	}

	if rest := bytes.TrimLeft(b[dec.InputOffset():], " \t\r\n"); len(rest) > 0 {
		return nil, failure(ClassDecode, fmt.Errorf("%d unexpected bytes after the value", len(rest)))
	}

	return v, nil
}

// placeAtHead adds the kind's name and the head version to an error that occurred outside any conversion.
func (c *chain) placeAtHead(err error) error { return c.start(nil, c.head, c.head).place(err) }

// withoutPayload keeps user data out of an error's text. It replaces the cause, which comes from encoding/json or
// a type's marshaling method, by an error that quotes nothing of the JSON but the name of an unknown field.
func withoutPayload(err error) error {
	const unknown = "json: unknown field "

	var (
		e      = asFailure(ClassDecode, err)
		syntax *json.SyntaxError
		typ    *json.UnmarshalTypeError
	)

	if field, ok := errors.AsType[*wirejson.FieldError](e.Err); ok {
		e.Path, e.Err = field.Path, field.Err
	}

	switch {
	case e.Class == ClassPanic, errors.As(e.Err, new(wirejson.FormError)), errors.As(e.Err, new(*wirejson.ValueError)):
	case errors.As(e.Err, &syntax):
		e.Err = fmt.Errorf("invalid JSON at byte %d", syntax.Offset)
	case errors.Is(e.Err, io.EOF):
		e.Err = errors.New("the body is empty")
	case errors.Is(e.Err, io.ErrUnexpectedEOF):
		e.Err = errors.New("unexpected end of JSON input")
	case errors.As(e.Err, &typ):
		what, _, _ := strings.Cut(typ.Value, " ") // drop the data from a description such as "number 300"
		e.Path = strings.Trim(e.Path+"."+typ.Field, ".")
		e.Err = fmt.Errorf("a %s that does not fit type %s, before byte %d", what, typ.Type, typ.Offset)
	//stylecheck:prose an untyped error of encoding/json
	case strings.HasPrefix(e.Err.Error(), unknown):
		e.Err = fmt.Errorf("unknown field %s", bounded([]byte(strings.Trim(e.Err.Error()[len(unknown):], `"`))))
	default:
		e.Err = &refusedError{e.Err}
	}

	return e
}

// A refusedError hides the text of an error but keeps the error.
type refusedError struct{ err error }

func (e *refusedError) Error() string {
	if own, ok := errors.AsType[*json.MarshalerError](e.err); ok {
		return fmt.Sprintf("a value of type %v failed to encode itself", own.Type)
	}

	if bad, ok := errors.AsType[*json.UnsupportedValueError](e.err); ok && bad.Value.CanFloat() {
		return "JSON cannot represent NaN or infinity"
	}

	return "a value is not valid for its type"
}

func (e *refusedError) Unwrap() error { return e.err }

// jsonNames returns an error if a field without a json tag has different JSON and wire names.
func jsonNames(t reflect.Type) error { return jsonNamesOf(t, make(map[reflect.Type]bool)) }

func jsonNamesOf(t reflect.Type, seen map[reflect.Type]bool) error {
	if seen[t] || ownJSON(t) || wire.CustomOf(t) != nil {
		return nil
	}

	seen[t] = true

	switch t.Kind() { //nolint:exhaustive // other kinds contain no field names to check
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return jsonNamesOf(t.Elem(), seen)
	case reflect.Struct:
		for f := range t.Fields() {
			if err := jsonName(f); err != nil {
				return inPath(f.Name, err)
			}

			if f.Tag.Get("json") == "-" || f.Tag.Get("msgpack") == "-" {
				continue
			}

			if err := jsonNamesOf(f.Type, seen); err != nil {
				return inPath(f.Name, err)
			}
		}
	}

	return nil
}

func jsonName(f reflect.StructField) error {
	wireName, _, _ := strings.Cut(f.Tag.Get("msgpack"), ",")
	jsonName, _, _ := strings.Cut(f.Tag.Get("json"), ",")

	if wireName == "" || wireName == "-" || wireName == f.Name || jsonName != "" {
		return nil
	}

	return fmt.Errorf("the field is named %q on the wire but %q in JSON: add the tag `json:%[1]q`", wireName, f.Name)
}

// ownJSON reports whether t writes its own JSON.
func ownJSON(t reflect.Type) bool {
	for _, m := range [2]reflect.Type{reflect.TypeFor[json.Marshaler](), reflect.TypeFor[encoding.TextMarshaler]()} {
		if t.Implements(m) || reflect.PointerTo(t).Implements(m) {
			return true
		}
	}

	return false
}
