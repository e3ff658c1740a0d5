package host

import (
	"testing"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node/internal/core/codec"
)

// A cached reply is converted to the form that a retry asks for. Older versions of Segue ask for JSON.
func TestRetell(t *testing.T) {
	t.Parallel()

	type order struct{ Item string }

	type orderV2 struct {
		Item  string
		Count int64
	}

	add := schema.Lens(1, "An order has a count.", schema.Add("Count", int64(1)))
	k := testKind(schema.MustDefine[order]("shop", 1),
		testOn("order", func(*Turn, *order, struct{}) (orderV2, error) { return orderV2{}, nil }, nil, []schema.Part{add}))

	if len(k.Errs) > 0 {
		t.Fatal(k.Errs)
	}

	tea := &orderV2{"tea", 3}
	form := func(encoding handoff.Codec, want uint32) handoff.Body {
		b, err := codec.EncodeReply(k.Handlers["order"].Reply, tea, &handoff.Body{Name: "order", Codec: encoding}, want)
		if err != nil {
			t.Fatal(err)
		}

		b.Value = nil // as in the cache

		return b
	}

	inJSON := form(handoff.CodecJSON, 0)
	v1 := form(handoff.CodecMsgpack, 1)
	v2 := form(handoff.CodecMsgpack, 2)

	for _, tt := range []struct {
		name     string
		was      handoff.Body
		codec    handoff.Codec
		want     uint32
		wantBody string
	}{
		{"JSON for JSON", inJSON, handoff.CodecJSON, 0, string(inJSON.Bytes)},
		{"version 2 for JSON", v2, handoff.CodecJSON, 0, `{"Item":"tea","Count":3}`},
		{"version 1 for JSON", v1, handoff.CodecJSON, 0, `{"Item":"tea","Count":1}`},
		{"JSON for version 1", inJSON, handoff.CodecMsgpack, 1, string(v1.Bytes)},
		{"JSON for the newest", inJSON, handoff.CodecNone, 0, string(v2.Bytes)},
		{"version 2 for version 1", v2, handoff.CodecMsgpack, 1, string(v1.Bytes)},
		{"version 1 for version 2", v1, handoff.CodecMsgpack, 2, string(v1.Bytes)},
		{"version 2 for version 3", v2, handoff.CodecNone, 3, string(v2.Bytes)},
		{"what is unknown", handoff.Body{Name: "other", Codec: handoff.CodecMsgpack, Bytes: []byte("x")}, handoff.CodecJSON, 0, "x"},
	} {
		b := tt.was
		k.ConvertReply(&b, tt.codec, tt.want)
		if string(b.Bytes) != tt.wantBody {
			t.Errorf("%s: %+v is told as %+v, want %q", tt.name, tt.was, b, tt.wantBody)
		}
	}
}
