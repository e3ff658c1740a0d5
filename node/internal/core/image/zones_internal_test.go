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

func TestZonesAreDetachedForLegacyPeers(t *testing.T) {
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

	x, c := newTestCodec(NewKind(kind))
	peer := handoff.Peer{Node: segue.NodeID{1}, Inc: 1}
	x.Introduced(peer.Node, map[string][]byte{})

	for _, to := range []Audience{x.Peer(peer), Opaque()} {
		r := want
		if err := x.adapt(&r, to, nil); err != nil || wire.MayHaveZones(encode(r)) || r.Pieces == want.Pieces {
			t.Fatalf("the record still has zones or its old hash: %+v, %v", r, err)
		}

		wiretest.Golden(t, "time-zones", r.Ext[extZones])

		attachZones(&r, nil)
		if !cmp.Equal(want, r) {
			t.Errorf("zones attached again (-want +got):\n%s", cmp.Diff(want, r))
		}
	}

	forwarded, reply := body(1), body(1)
	outbox := handoff.Body{Name: OutboxMessage, Codec: handoff.CodecMsgpack, Bytes: encode(want.Outbox)}

	x.AdaptRequest(x.Peer(peer), segue.Address{}, &forwarded)
	x.StripZones(peer.Node, &outbox)

	for _, b := range []*handoff.Body{&forwarded, &outbox, x.AdaptReply(c, x.Peer(peer), handoff.ClientID{}, &reply)} {
		if b == nil || wire.MayHaveZones(b.Bytes) {
			t.Errorf("a body for 0.1.0 = %v, want it in UTC", b)
		}
	}

	if x.StripZones(segue.NodeID{2}, &reply) || !wire.MayHaveZones(reply.Bytes) {
		t.Error("a body for a current peer lost its zone")
	}
}
