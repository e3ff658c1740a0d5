package image

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
)

// The golden file has the entry that Segue 0.2.0 to 0.7.0 write for this record.
func TestDetachedZonesAreAttached(t *testing.T) {
	type event struct{ At time.Time }

	encode := func(v any) []byte {
		b, err := wire.AppendState(nil, v)
		if err != nil {
			t.Fatal(err)
		}

		return b
	}
	at := func(offset int) event { return event{time.Unix(1, 0).In(time.FixedZone("Z", offset))} } // all equal in UTC
	body := func(offset int) handoff.Body {
		return handoff.Body{Codec: handoff.CodecMsgpack, Bytes: encode(at(offset))}
	}

	var residue schema.Residue

	kind := schema.MustDefine[event]("event", 2, schema.Lens(1, "Add.", schema.Add("At", time.Time{})))
	if _, err := kind.EncodeAs(&schema.Ctx{Residue: &residue}, at(1), 1); err != nil {
		t.Fatal(err)
	}

	chunk := encode(wireChunk{State: encode(at(2)), Alone: []wireEntry{{State: encode(at(3)), Residue: residue}}})
	want := handoff.Record{
		State: encode(at(4)), Residue: residue, Piece: chunk, Pieces: handoff.ChainPiece(segue.Digest{}, chunk),
		Timers: []handoff.Timer{{ID: "a", Body: body(5)}}, Outbox: []handoff.Outgoing{{Request: handoff.Request{Body: body(6)}}},
		Ext: map[string][]byte{extChunks: encode([][]byte{chunk}), extTimers: encode(map[string]handoff.Body{"b": body(7)})},
	}

	r := want
	rewriter(wire.StripZones).record(&r, nil)

	if wire.MayHaveZones(encode(r)) || r.Pieces == want.Pieces {
		t.Fatalf("the record still has zones or its old hash: %+v", r)
	}

	r.Ext[extZones] = wiretest.Read(t, "time-zones")

	attachZones(&r, nil)
	if !cmp.Equal(want, r) {
		t.Errorf("zones attached again (-want +got):\n%s", cmp.Diff(want, r))
	}
}
