package wirejson

import (
	"bytes"
	"encoding/json"
	"net/url"
	"reflect"
	"slices"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/segue-cluster/segue/internal/wire"
)

// Marshal returns the JSON of the value that v points to, without HTML escaping.
func Marshal(v any) ([]byte, error) { return encode(reflect.ValueOf(v).Elem(), 0) }

func write(v any) ([]byte, error) {
	var buf bytes.Buffer

	enc := json.NewEncoder(&buf)
	enc.SetEscapeHTML(false)
	err := enc.Encode(v)

	return bytes.TrimSuffix(buf.Bytes(), []byte("\n")), err
}

func encode(v reflect.Value, depth int) (json.RawMessage, error) {
	if depth > wire.MaxStateDepth {
		return nil, tooDeep(wire.MaxStateDepth)
	}

	if !v.CanAddr() {
		v = wire.Addressable(v)
	}

	l := layoutOf(v.Type())
	if l.form >= formVariant && v.Kind() != reflect.Struct && v.Kind() != reflect.Array && v.IsNil() {
		return write(nil)
	}

	switch l.form {
	case formStandard:
	case formProto:
		m, _ := reflect.TypeAssert[proto.Message](v.Addr())

		return protojson.Marshal(m)
	case formURL:
		u, _ := reflect.TypeAssert[url.URL](v)

		return write(u.String())
	case formSurrogate:
		s, err := l.custom.Encode(v)
		if err != nil {
			return nil, err
		}

		return encode(s, depth+1)
	case formVariant:
		return l.encodeVariant(v, depth+1)
	case formSection:
		entries, _ := wire.HeldIn(v)

		return encode(entries, depth)
	case formPointer:
		return encode(v.Elem(), depth)
	case formList:
		return encodeList(v, depth+1)
	case formObject:
		return l.encodeObject(v, depth+1)
	case formPairs:
		return encodePairs(v, depth+1)
	case formStruct:
		return l.encodeStruct(v, depth+1)
	}

	return write(v.Addr().Interface())
}

func (l *layout) encodeVariant(v reflect.Value, depth int) ([]byte, error) {
	name, err := l.custom.Variant(v)
	if err != nil {
		return nil, err
	}

	b, err := encode(v.Elem(), depth)
	if err != nil {
		return nil, err
	}

	return write(map[string]json.RawMessage{name: b})
}

func encodeList(v reflect.Value, depth int) (_ []byte, err error) {
	list := make([]json.RawMessage, v.Len())
	for i := range list {
		list[i], err = encode(v.Index(i), depth)
		if err != nil {
			return nil, err
		}
	}

	return write(list)
}

func (l *layout) encodeObject(v reflect.Value, depth int) ([]byte, error) {
	object := reflect.MakeMapWithSize(l.shadow, v.Len())

	for key, value := range v.Seq2() {
		b, err := encode(value, depth)
		if err != nil {
			return nil, err
		}

		object.SetMapIndex(key, reflect.ValueOf(b))
	}

	return write(object.Interface())
}

func encodePairs(v reflect.Value, depth int) (_ []byte, err error) {
	pairs := make([]pair, 0, v.Len())

	for key, value := range v.Seq2() {
		var p pair
		p.Key, err = encode(key, depth)
		if err == nil {
			p.Value, err = encode(value, depth)
		}

		if err != nil {
			return nil, err
		}

		pairs = append(pairs, p)
	}

	slices.SortFunc(pairs, func(a, b pair) int { return bytes.Compare(a.Key, b.Key) })

	return write(pairs)
}

func (l *layout) encodeStruct(v reflect.Value, depth int) ([]byte, error) {
	shadow := reflect.New(l.shadow)

	for i, f := range l.fields {
		switch x := v.FieldByIndex(f.index); {
		case !f.raw:
			shadow.Elem().Field(i).Set(x)
		case f.omitZero && x.IsZero(), f.omitEmpty && isEmpty(x):
		default:
			b, err := encode(x, depth)
			if err != nil {
				return nil, err
			}

			shadow.Elem().Field(i).SetBytes(b)
		}
	}

	return write(shadow.Interface())
}

// isEmpty is the omitempty rule of encoding/json.
func isEmpty(v reflect.Value) bool {
	if k := v.Kind(); k == reflect.Slice || k == reflect.Map || k == reflect.Array {
		return v.Len() == 0
	}

	return v.Kind() != reflect.Struct && v.IsZero()
}
