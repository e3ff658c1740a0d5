package codec

import (
	"errors"
	"strings"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
)

type order struct{ Item string }

type orderV2 struct {
	Item  string
	Count int64
}

// orders returns the schemas of one message in two releases.
func orders() (older, newer *Schema) {
	add := schema.Lens(1, "An order has a count.", schema.Add("Count", int64(1)))

	return NewSchema(schema.MustDefine[order]("shop.order", 1)),
		NewSchema(schema.MustDefine[orderV2]("shop.order", 2, add))
}

func TestBodies(t *testing.T) {
	t.Parallel()

	older, newer := orders()

	b, err := EncodeBody("order", older, order{"tea"})
	if err != nil || b.Name != "order" || b.Version != 1 || b.Codec != handoff.CodecMsgpack || b.Fingerprint == [8]byte{} {
		t.Fatalf("encodeBody = %+v, %v", b, err)
	}

	got, err := DecodeBody(newer, &b)
	if o, ok := got.(*orderV2); err != nil || !ok || *o != (orderV2{"tea", 1}) {
		t.Errorf("the newer release reads %+v, %v, want the order with a count", got, err)
	}

	b, err = EncodeReply(newer, &orderV2{"tea", 3}, &handoff.Body{Name: "order"}, 1)
	if err != nil || b.Version != 1 {
		t.Errorf("a reply that is wanted in version 1 = %+v, %v", b, err)
	}

	got, err = DecodeBody(older, &b)
	if o, ok := got.(*order); err != nil || !ok || *o != (order{"tea"}) {
		t.Errorf("the older release reads %+v, %v, want the order", got, err)
	}

	b, err = EncodeReply(newer, &orderV2{"tea", 3}, &handoff.Body{Name: "order", Codec: handoff.CodecJSON}, 0)
	if err != nil || b.Codec != handoff.CodecJSON || string(b.Bytes) != `{"Item":"tea","Count":3}` {
		t.Errorf("a reply to JSON = %s, %v", b.Bytes, err)
	}

	got, err = DecodeBody(newer, &b)
	if err != nil || *got.(*orderV2) != (orderV2{"tea", 3}) {
		t.Errorf("JSON is read as %+v, %v", got, err)
	}

	got, err = DecodeBody(newer, &handoff.Body{Name: "order"})
	if o, ok := got.(*orderV2); err != nil || !ok || *o != (orderV2{}) {
		t.Errorf("an empty body is read as %+v, %v, want the zero value", got, err)
	}
}

// An undecodable body is either a bad request or not served yet.
func TestBodiesThatCannotBeRead(t *testing.T) {
	t.Parallel()

	older, newer := orders()

	head, err := EncodeBody("order", newer, orderV2{"tea", 3})
	if err != nil {
		t.Fatal(err)
	}

	changed := func(change func(*handoff.Body)) handoff.Body {
		b := head
		change(&b)

		return b
	}

	for _, tt := range []struct {
		name string
		s    *Schema
		body handoff.Body
		want error
		text string
	}{
		{"a later version", older, head, segue.ErrNotYetServed, "version 2, but this release supports up to 1"},
		{"version 0", newer, changed(func(b *handoff.Body) { b.Version = 0 }), segue.ErrBadRequest, ""},
		{"another shape", newer, changed(func(b *handoff.Body) { b.Fingerprint[0]++ }), segue.ErrBadRequest, ""},
		{"bytes that end early", newer, changed(func(b *handoff.Body) { b.Bytes = b.Bytes[:3] }), segue.ErrBadRequest, ""},
		{"no bytes", newer, changed(func(b *handoff.Body) { b.Bytes = nil }), segue.ErrBadRequest, ""},
		{"noise", newer, changed(func(b *handoff.Body) { b.Bytes = []byte("\xc1\xff\x00") }), segue.ErrBadRequest, ""},
		{
			"JSON of another type", newer,
			handoff.Body{Codec: handoff.CodecJSON, Bytes: []byte(`{"Count":"many"}`)},
			segue.ErrBadRequest, "Count",
		},
		{
			"JSON with an unknown field", newer,
			handoff.Body{Codec: handoff.CodecJSON, Bytes: []byte(`{"Cuont":1}`)},
			segue.ErrBadRequest, "Cuont",
		},
		{
			"too much", newer, changed(func(b *handoff.Body) { b.Bytes = make([]byte, 9<<20) }), segue.ErrTooLarge, "",
		},
	} {
		if got, err := DecodeBody(tt.s, &tt.body); !errors.Is(err, tt.want) || !strings.Contains(err.Error(), tt.text) {
			t.Errorf("%s is read as %+v, %v, want %v with %q", tt.name, got, err, tt.want, tt.text)
		}
	}
}

// A message reaches a local process without decoding only if sender and receiver share no mutable memory.
func TestBodyValue(t *testing.T) {
	t.Parallel()

	type list struct{ Items []string }

	flat, err := Define[order]("order", nil)
	if err != nil {
		t.Fatal(err)
	}

	shares, err := Define[list]("list", nil)
	if err != nil {
		t.Fatal(err)
	}

	for _, tt := range []struct {
		name string
		s    *Schema
		v    any
		want any
	}{
		{"a value", flat, order{"tea"}, order{"tea"}},
		{"a pointer, which the caller may go on to use", flat, &order{"tea"}, nil},
		{"a list", shares, list{[]string{"tea"}}, nil},
	} {
		b, err := EncodeBody("m", tt.s, tt.v)
		if err != nil || b.Value != tt.want {
			t.Errorf("%s: encodeBody = %+v, %v, want the value %v", tt.name, b, err, tt.want)
		}

		if len(b.Bytes) == 0 {
			t.Errorf("%s: there is nothing to send to another node", tt.name)
		}
	}
}
