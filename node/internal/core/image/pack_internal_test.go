package image

import (
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
	"github.com/segue-cluster/segue/node/internal/core/codec"
)

// The holder of a packed record cannot convert the message of a timer. A release that can read the
// record gets it back, and an older one leaves the record packed.
func TestTimersOfAKeptRecord(t *testing.T) {
	t.Parallel()

	type state struct{ N int64 }

	body := handoff.Body{Name: "ring", Version: 2, Fingerprint: [8]byte{2}, Codec: handoff.CodecMsgpack, Bytes: []byte{0xc0}}
	k := NewKind(schema.MustDefine[state]("alarm", 1))
	r := handoff.Record{
		Schema: 1, Fingerprint: k.State.FingerprintOf(1), Codec: handoff.CodecMsgpack, State: []byte("\x81\xa1N\x01"),
		Timers: []handoff.Timer{{ID: "late", Remaining: 5, Body: body}},
	}

	if err := pack(&r, [][]byte{{1, 2}}); err != nil {
		t.Fatal(err)
	}

	if diff := cmp.Diff([]handoff.Timer{{ID: "late", Remaining: 5}}, r.Timers); diff != "" {
		t.Errorf("the timers of the record (-want +got):\n%s", diff)
	}

	decode := func(steps ...schema.Part) (*Content, Envelope, error) {
		ring, err := codec.Define[state]("alarm.ring", steps)
		if err != nil {
			t.Fatal(err)
		}

		k.Messages["ring"] = Message{Request: ring}
		x, c := newTestCodec(k)

		return x.decodeCopy(c.Addr, r, nil)
	}

	c, _, err := decode()
	if !errors.Is(err, segue.ErrUnsupported) || !c.Is(Parked) || !cmp.Equal(r.Ext, c.Notes()) {
		t.Errorf("decoding a later message = %v with the entries %v, want %v and the record unchanged", err, c.Notes(), segue.ErrUnsupported)
	}

	c, env, err := decode(schema.Lens(1, "N is new.", schema.Add("N", int64(0))))
	if err != nil || !c.Is(Live) || len(c.Notes()) != 0 {
		t.Fatalf("decoding = %v with %d entries left, want none", err, len(c.Notes()))
	}

	if diff := cmp.Diff(body, env.Timers[0].Body); diff != "" {
		t.Errorf("the message of the timer (-want +got):\n%s", diff)
	}
}

func TestGoldenOfKeptRecords(t *testing.T) {
	t.Parallel()

	wiretest.Message(t, "kept-timers", &map[string]handoff.Body{"late": {Name: "ring", Version: 2, Codec: handoff.CodecMsgpack, Bytes: []byte{0xc0}}})
	wiretest.Message(t, "kept-pieces", &[][]byte{{1, 2}, {3}})
}
