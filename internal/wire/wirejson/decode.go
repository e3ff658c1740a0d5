package wirejson

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"reflect"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/segue-cluster/segue/internal/wire"
)

// A FormError says that the input lacks the expected form. It quotes no value of the input.
type FormError string

// Error returns the expected form.
func (e FormError) Error() string { return string(e) }

// A ValueError says that a type's own unmarshaling method rejected the input. Its text omits the method's error,
// which may quote the input.
type ValueError struct {
	Type reflect.Type
	Err  error
}

// Error names the type.
func (e *ValueError) Error() string { return fmt.Sprintf("not a valid %v", e.Type) }

// Unwrap returns the method's error.
func (e *ValueError) Unwrap() error { return e.Err }

// A FieldError adds a field's path to an error, which may come from encoding/json or from the application.
type FieldError struct {
	Path string
	Err  error
}

// Error returns the path and the cause.
func (e *FieldError) Error() string { return strings.TrimPrefix(e.Path+": ", ": ") + e.Err.Error() }

// Unwrap returns the cause.
func (e *FieldError) Unwrap() error { return e.Err }

// Decode reads the next value of dec into the zero value that v points to. Unknown fields are errors.
func Decode(dec *json.Decoder, v any) error {
	to := reflect.ValueOf(v).Elem()
	if layoutOf(to.Type()).form == formStandard {
		return readNext(dec, v)
	}

	var b json.RawMessage
	if err := dec.Decode(&b); err != nil {
		return err
	}

	return decode(b, to, 0)
}

func read(b []byte, v any) error { return readNext(json.NewDecoder(bytes.NewReader(b)), v) }

func readNext(dec *json.Decoder, v any) error {
	dec.DisallowUnknownFields()

	err := dec.Decode(v)
	if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		mismatch.Field = fieldsOf(mismatch.Field, viewOf(reflect.TypeOf(v).Elem()))
	}

	return err
}

// fieldsOf reduces a path of encoding/json to the names of struct fields. The path also has list indexes and map keys,
// and keys are application data.
func fieldsOf(path string, v *view) string {
	var names []string

	for step := range strings.SplitSeq(path, ".") {
		if m := v.find(step); m != nil {
			names, v = append(names, m.name), viewOf(m.typ)
		} else if v.kind == kindList || v.kind == kindMap {
			v = viewOf(v.elem)
		}
	}

	return strings.Join(names, ".")
}

func decodeNew(b []byte, t reflect.Type, depth int) (reflect.Value, error) {
	v := reflect.New(t).Elem()

	return v, decode(b, v, depth)
}

func decode(b []byte, v reflect.Value, depth int) error {
	if len(b) == 0 || string(b) == "null" {
		return nil
	}

	if depth > wire.MaxDepth {
		return FormError(tooDeep(wire.MaxDepth).Error())
	}

	switch l := layoutOf(v.Type()); l.form {
	case formStandard:
	case formProto:
		m, _ := reflect.TypeAssert[proto.Message](v.Addr())

		return protojson.UnmarshalOptions{RecursionLimit: wire.MaxDepth}.Unmarshal(b, m)
	case formURL:
		var s string
		if err := read(b, &s); err != nil {
			return err
		}

		u, _ := reflect.TypeAssert[*url.URL](v.Addr())

		return u.UnmarshalBinary([]byte(s))
	case formSurrogate:
		s, err := decodeNew(b, l.custom.Surrogate, depth+1)
		if err != nil {
			return err
		}

		return l.custom.Decode(s, v)
	case formVariant:
		return l.decodeVariant(b, v, depth+1)
	case formSection:
		entries, _ := wire.HeldIn(v)

		return decode(b, entries, depth)
	case formPointer:
		v.Set(reflect.New(v.Type().Elem()))

		return decode(b, v.Elem(), depth)
	case formList:
		return decodeList(b, v, depth+1)
	case formObject:
		return l.decodeObject(b, v, depth+1)
	case formPairs:
		return decodePairs(b, v, depth+1)
	case formStruct:
		return l.decodeStruct(b, v, depth+1)
	}

	return read(b, v.Addr().Interface())
}

func (l *layout) decodeVariant(b []byte, v reflect.Value, depth int) error {
	var object map[string]json.RawMessage

	if read(b, &object) == nil && len(object) == 1 {
		for name, value := range object {
			if t := l.custom.Variants[name]; t != nil {
				x, err := decodeNew(value, t, depth)
				v.Set(x)

				return err
			}
		}
	}

	return FormError("want an object with exactly one of the keys " + strings.Join(slices.Sorted(maps.Keys(l.custom.Variants)), ", "))
}

func decodeList(b []byte, v reflect.Value, depth int) error {
	var list []json.RawMessage
	if read(b, &list) != nil {
		return FormError("want a list")
	}

	if v.Kind() == reflect.Slice {
		v.Set(reflect.MakeSlice(v.Type(), len(list), len(list)))
	}

	if len(list) != v.Len() {
		return FormError(fmt.Sprintf("%d elements, want %d", len(list), v.Len()))
	}

	for i := range list {
		if err := decode(list[i], v.Index(i), depth); err != nil {
			return err
		}
	}

	return nil
}

func (l *layout) decodeObject(b []byte, v reflect.Value, depth int) error {
	object := reflect.New(l.shadow)
	if read(b, object.Interface()) != nil {
		return FormError(fmt.Sprintf("want an object with keys of type %v", l.shadow.Key()))
	}

	v.Set(reflect.MakeMap(v.Type()))

	for key, value := range object.Elem().Seq2() {
		x, err := decodeNew(value.Bytes(), v.Type().Elem(), depth)
		if err != nil {
			return err
		}

		v.SetMapIndex(key, x)
	}

	return nil
}

func decodePairs(b []byte, v reflect.Value, depth int) error {
	var pairs []pair
	if read(b, &pairs) != nil {
		return FormError(`want a list of {"key": ..., "value": ...}`)
	}

	v.Set(reflect.MakeMap(v.Type()))

	for i, p := range pairs {
		key, err := decodeNew(p.Key, v.Type().Key(), depth)
		if err != nil {
			return err
		}

		value, err := decodeNew(p.Value, v.Type().Elem(), depth)
		if err != nil {
			return err
		}

		v.SetMapIndex(key, value)
		if v.Len() != i+1 {
			return FormError("two entries have the same key")
		}
	}

	return nil
}

func (l *layout) decodeStruct(b []byte, v reflect.Value, depth int) error {
	if b[0] != '{' {
		return FormError("want an object")
	}

	shadow := reflect.New(l.shadow)
	if err := read(b, shadow.Interface()); err != nil {
		return err
	}

	for i, f := range l.fields {
		from, to := shadow.Elem().Field(i), v.FieldByIndex(f.index)
		if !f.raw {
			to.Set(from)

			continue
		}

		err := decode(from.Bytes(), to, depth)
		if inner, ok := errors.AsType[*FieldError](err); ok {
			return &FieldError{f.name + "." + inner.Path, inner.Err}
		}

		if err != nil {
			return &FieldError{f.name, err}
		}
	}

	return nil
}
