package protocol

import (
	"fmt"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// The node that has cached a reply converts it for a retry from another release, even if the source relays it.
func TestRepliesAreRetold(t *testing.T) {
	t.Parallel()

	var (
		source, target = view.Peer{Node: segue.NodeID{1}, Inc: 1}, view.Peer{Node: segue.NodeID{2}, Inc: 2}
		session        = view.Session{ID: 27, From: source, To: target, Index: 20}
		at             = Moment{Now: 1, Lease: true}
		limits         = record.Limits{}.WithDefaults()
		out            Effects
	)

	r := NewReplica(ReplicaConfig{
		Self: target, Limits: func(string) *record.Limits { return &limits },
		Retell: func(kind string, codec record.Codec, want uint32, b *record.Body) {
			b.Bytes = fmt.Appendf(nil, "%s %d %d", kind, codec, want)
		},
	})

	r.Applied(view.View{Index: 20, Owner: source, Epoch: 13, Session: session, LastSession: 27}, at, &out)
	r.Frame(&frame.Frame{Kind: frame.KindHello, Session: 27, Index: 20}, at, &out)

	try := func(call uint64, client uint8, codec record.Codec, want uint32) {
		out = out[:0]
		r.Frame(&frame.Frame{Kind: frame.KindForward, Session: 27, Process: donor, Call: call, Request: record.Request{
			Client: record.ClientID{client}, N: 1, Base: 1, Want: want, Body: record.Body{Codec: codec},
		}}, at, &out)
	}

	for _, client := range []uint8{record.ClientOnce, record.ClientLane} {
		try(1, client, record.CodecMsgpack, 2)

		if len(out) != 1 || out[0].Kind != EffectRun {
			t.Fatalf("the first try does %+v, want it to run", out)
		}

		r.Ran(donor, out[0].Turn, &Ran{Exists: true, Reply: record.Reply{Body: record.Body{Bytes: []byte("first")}}, Record: encode(nil, 1)}, at, &out)

		want := "first" // lanes do not change their gateway
		if client == record.ClientOnce {
			want = donor.Kind + " 2 1"
		}

		try(2, client, record.CodecJSON, 1)
		if len(out) != 1 || string(out[0].Frame.Reply.Body.Bytes) != want {
			t.Errorf("client %d: the retry is answered with %+v, want %q", client, out, want)
		}
	}
}
