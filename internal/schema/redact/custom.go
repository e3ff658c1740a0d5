package redact

import (
	"encoding"
	"net/netip"
	"net/url"
	"reflect"

	"github.com/segue-cluster/segue/internal/wire"
)

// custom redacts a value with a custom encoding: an interface, a type with a codec, or a type that marshals
// itself.
func (r *replacer) custom(c *wire.Custom, v reflect.Value, path string) {
	switch {
	case v.IsZero():
	case v.Kind() == reflect.Interface:
		x := wire.Addressable(v.Elem())
		r.walk(x, path+"("+x.Type().String()+")")
		v.Set(x)
	case c.Family == wire.FamilyCodec:
		s, err := c.Encode(v)
		if err == nil {
			r.walk(s, path)
			v.SetZero()
			err = c.Decode(s, v)
		}

		r.failed = r.failed || err != nil
	default:
		r.leaf(v, path)
	}
}

type textCodec interface {
	encoding.TextMarshaler
	encoding.TextUnmarshaler
}

// setOpaque scrambles the text form of v. If v has no text form or rejects the scrambled text, it is set to zero,
// so that no data leaks.
func (r *replacer) setOpaque(v reflect.Value) {
	replaced := false

	defer func() {
		if recover() != nil || !replaced {
			v.SetZero()
		}
	}()

	switch x := v.Addr().Interface().(type) {
	case *netip.Addr:
		b := x.AsSlice()
		r.set(reflect.ValueOf(b))
		*x, replaced = netip.AddrFromSlice(b)
	case *url.URL:
		*x, replaced = url.URL{Scheme: x.Scheme, Host: r.text(x.Host), Path: r.text(x.Path)}, x.Host == "" || x.Host[0] != '['
	case textCodec:
		b, err := x.MarshalText()
		v.SetZero()

		replaced = err == nil && x.UnmarshalText([]byte(r.text(string(b)))) == nil
	}
}
