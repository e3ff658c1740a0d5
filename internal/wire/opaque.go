package wire

import (
	"bytes"
	"encoding"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/vmihailenco/msgpack/v5"
	"github.com/vmihailenco/msgpack/v5/msgpcode"
	"google.golang.org/protobuf/proto"
)

type binaryCodec interface {
	encoding.BinaryMarshaler
	encoding.BinaryUnmarshaler
}

type textCodec interface {
	encoding.TextMarshaler
	encoding.TextUnmarshaler
}

// gobCodec matches the types of math/big. Their gob form is preferred, because the text form loses the precision
// of a big.Float.
type gobCodec interface {
	textCodec
	GobEncode() ([]byte, error)
	GobDecode(b []byte) error
}

type codecNamer interface{ CodecName() string }

// declares reports whether *t implements I without the help of an embedded field. A promoted
// marshaler would drop the other fields of the struct.
func declares[I any](t reflect.Type) bool {
	face := reflect.TypeFor[I]()
	if !reflect.PointerTo(t).Implements(face) {
		return false
	}

	if t.Kind() == reflect.Struct {
		for f := range t.Fields() {
			if f.Anonymous && (f.Type.Implements(face) || reflect.PointerTo(f.Type).Implements(face)) {
				return false
			}
		}
	}

	return true
}

// detectOpaque returns the encoding that the methods of t define, or nil. The interfaces of package encoding count
// for structs only. Other types, such as a [16]byte UUID with MarshalText, are already stored as their underlying
// type, and that data must stay readable.
func detectOpaque(t reflect.Type) *Custom {
	switch {
	case t == reflect.TypeFor[time.Time]() || HeldBy(t) != nil:
		return nil
	case declares[proto.Message](t):
		return newOpaque(t, FamilyProto, proto.MarshalOptions{Deterministic: true, AllowPartial: true}.Marshal,
			func(m proto.Message, b []byte) error {
				return proto.UnmarshalOptions{AllowPartial: true}.Unmarshal(b, m)
			})
	case (declares[msgpack.CustomEncoder](t) || declares[msgpack.Marshaler](t)) &&
		(declares[msgpack.CustomDecoder](t) || declares[msgpack.Unmarshaler](t)):
		return newOpaque(t, FamilyMsgpack, marshalMsgpack, unmarshalMsgpack)
	case t.Kind() != reflect.Struct:
		return nil
	case declares[binaryCodec](t):
		return newOpaque(t, FamilyBinary, binaryCodec.MarshalBinary, binaryCodec.UnmarshalBinary)
	case declares[gobCodec](t):
		return newOpaque(t, FamilyGob, gobCodec.GobEncode, gobCodec.GobDecode)
	case declares[textCodec](t):
		return newOpaque(t, FamilyText, textCodec.MarshalText, textCodec.UnmarshalText)
	case isExtension(t):
		return newOpaque(t, FamilyMsgpack, marshalMsgpack, unmarshalMsgpack)
	}

	return nil
}

func newOpaque[I any](t reflect.Type, f Family, marshal func(I) ([]byte, error), unmarshal func(I, []byte) error) *Custom {
	return &Custom{
		Family: f, Name: formatName(t), Surrogate: reflect.TypeFor[[]byte](),
		encode: func(v, s reflect.Value) error {
			b, err := marshal(addressAs[I](v))
			if b == nil {
				b = []byte{} // a nil slice would be encoded as nil, which stands for a nil pointer
			}

			s.SetBytes(b)

			return err
		},
		decode: func(s, v reflect.Value) error { return unmarshal(addressAs[I](v), s.Bytes()) },
	}
}

func formatName(t reflect.Type) string {
	switch v := reflect.New(t).Interface().(type) {
	case codecNamer:
		return v.CodecName()
	case proto.Message:
		return string(proto.MessageName(v))
	}

	// Drop any type arguments: they contain import paths, which differ between a main package and its tests.
	name, _, _ := strings.Cut(t.String(), "[")

	return name
}

// isExtension reports whether a struct with unexported fields was registered with [msgpack.RegisterExtEncoder].
// The library's registry is private, so isExtension encodes a zero value and checks whether the result is an
// extension.
func isExtension(t reflect.Type) bool {
	for f := range t.Fields() {
		if f.IsExported() || f.Anonymous || IsLock(f.Type) || f.Name == "_" || f.Tag.Get("msgpack") == "-" {
			continue
		}

		var b []byte

		err := contain(t, func() (err error) {
			b, err = marshalMsgpack(reflect.New(t).Interface())

			return err
		})

		return err == nil && msgpcode.IsExt(b[0])
	}

	return false
}

// unpaired names the marshal and unmarshal pair of which t implements only one half, or returns "". The caller
// must have checked that t implements no complete pair.
func unpaired(t reflect.Type) string {
	switch {
	case declares[msgpack.CustomEncoder](t) || declares[msgpack.CustomDecoder](t):
		return "EncodeMsgpack and DecodeMsgpack"
	case declares[msgpack.Marshaler](t) || declares[msgpack.Unmarshaler](t):
		return "MarshalMsgpack and UnmarshalMsgpack"
	case t.Kind() != reflect.Struct:
	case declares[encoding.BinaryMarshaler](t) || declares[encoding.BinaryUnmarshaler](t):
		return "encoding.BinaryMarshaler and BinaryUnmarshaler"
	case declares[encoding.TextMarshaler](t) || declares[encoding.TextUnmarshaler](t):
		return "encoding.TextMarshaler and TextUnmarshaler"
	}

	return ""
}

// marshalMsgpack encodes a value with a new encoder, because the value's marshaler may change the encoder's
// settings.
func marshalMsgpack(pointer any) ([]byte, error) {
	var out bytes.Buffer

	if err := msgpack.NewEncoder(&out).SetSortMapKeys(true).EncodeValue(reflect.ValueOf(pointer).Elem()); err != nil {
		return nil, err
	}

	return out.Bytes(), scanForeign(out.Bytes(), TransferLimits())
}

func unmarshalMsgpack(pointer any, b []byte) error {
	if err := scanForeign(b, TransferLimits()); err != nil {
		return err
	}

	in := bytes.NewReader(b)
	if err := msgpack.NewDecoder(in).DecodeValue(reflect.ValueOf(pointer).Elem()); err != nil {
		return err
	}

	if in.Len() > 0 {
		return fmt.Errorf("%d bytes were not decoded", in.Len())
	}

	return nil
}

// scanForeign checks the output of a msgpack marshaler, which may be several values with any
// keys and extensions. The library itself bounds neither depth nor allocation.
func scanForeign(b []byte, l Limits) error {
	l.foreign = true

	for {
		n, err := scan(b, &l)
		b = b[n:]
		if err != nil || len(b) == 0 {
			return err
		}
	}
}
