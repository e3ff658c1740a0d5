package host

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/shard/byaddress"
	"github.com/segue-cluster/segue/internal/shard/view"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// A state that this release cannot decode is passed on unchanged.
func TestUnreadableStateGoesOn(t *testing.T) {
	t.Parallel()

	type state struct{ N int64 }

	h := newTestHost(t, testKind(schema.MustDefine[state]("counter", 1)))
	came := handoff.Record{
		Kind: "counter", Schema: 1, Fingerprint: schema.Fingerprint{1}, Codec: handoff.CodecMsgpack, State: []byte{0x81, 0xc1},
	}
	p := h.proc(&handoff.Effect{Process: segue.Address{Kind: "counter", Key: "a"}})
	h.adopt(p, new(came))

	if err := h.load(p); err == nil {
		t.Fatal("load() of a state with another fingerprint succeeded")
	}

	s, err := h.encode(p, image.Local(), image.Envelope{Ver: 7})
	if err != nil {
		t.Fatalf("encode() = %v", err)
	}

	got, err := s.Root.Record(1)

	want := came
	want.Ver, want.Timers = 7, []handoff.Timer{}

	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Errorf("the record that goes on (-want +got), %v:\n%s", err, diff)
	}
}

// Timers count from the arrival of their record, even if it is restored later: after an aborted session, or from a
// checkpoint.
func TestTimersOfRestoredProcesses(t *testing.T) {
	t.Parallel()

	const second = int64(time.Second)

	for _, tt := range []struct {
		name     string
		at, want int64 // when the record came, and when its timer is due
	}{
		{"after an abort", 100 * second, 130 * second},
		{"of a checkpoint", 0, 150 * second},
	} {
		now := 100 * second
		h := &Host{images: &image.Codec{}, now: func() int64 { return now }, work: newWorkers(func(*task) {}, nil)}
		h.timers = newTimers(h.now, nil)
		h.size(1)

		r := handoff.Record{Kind: "alarm", Codec: handoff.CodecMsgpack, Timers: []handoff.Timer{{ID: "ring", Remaining: 30 * second}}}

		sealed, err := r.Seal(nil, now)
		if err != nil {
			t.Fatal(err)
		}

		sealed.At = tt.at
		addr := segue.Address{Kind: "alarm", Key: "a"}

		now += 20 * second
		h.restore(&handoff.Effect{Kind: handoff.EffectRestore, Process: addr, Record: sealed}, &view.View{})
		h.Wait()

		now += 5 * second // until it is read

		p, _ := h.procs[0].Get(addr)
		if err := h.load(p); err != nil {
			t.Fatal(err)
		}

		if got := p.timers["ring"].due; got != tt.want {
			t.Errorf("%s: the timer is due at %d s, want %d", tt.name, got/second, tt.want/second)
		}
	}
}

// A received state is decoded on first use, and passed on unchanged until then. A damaged state is refused on
// arrival, and one that needs validation is decoded on arrival.
func TestStatesWaitEncoded(t *testing.T) {
	t.Parallel()

	type plain struct {
		Name string
		List []int64
	}

	type mapped struct{ Names map[string]int64 }

	valid := schema.Validate(func(plain) error { return nil })

	for _, tt := range []struct {
		name  string
		def   kind.Kind
		state any
		cut   int // bytes that the state lacks
		waits bool
	}{
		{"plain", testKind(schema.MustDefine[plain]("k", 1)), &plain{"a", []int64{1, 300}}, 0, true},
		{"damaged", testKind(schema.MustDefine[plain]("k", 1)), &plain{"a", []int64{1, 300}}, 1, false},
		{"with a map", testKind(schema.MustDefine[mapped]("k", 1)), &mapped{map[string]int64{"a": 1}}, 0, false},
		{"with an invariant", testKind(schema.MustDefine[plain]("k", 1, valid)), &plain{"a", nil}, 0, false},
	} {
		encoded, err := tt.def.State.Encode(tt.state)
		if err != nil {
			t.Fatal(err)
		}

		r := handoff.Record{
			Ver: 7, Kind: "k", Schema: 1, Fingerprint: tt.def.State.FingerprintOf(1), Codec: handoff.CodecMsgpack, State: encoded[:len(encoded)-tt.cut],
			Timers: []handoff.Timer{},
		}

		came, err := r.Seal(nil, 1)
		if err != nil {
			t.Fatal(err)
		}

		want := append([]byte{}, came.Bytes...)
		h := newTestHost(t, tt.def)
		p := h.proc(&handoff.Effect{Process: segue.Address{Kind: "k", Key: "a"}})

		res := h.activate(p, &handoff.Effect{Kind: handoff.EffectActivate, Process: p.Addr, Ver: 7, Record: came})
		if readable := tt.cut == 0; (res.Failed == "") != readable || (p.State != nil) != (readable && !tt.waits) || !res.Exists {
			t.Errorf("%s: the outcome is %+v, decoded %t", tt.name, res, p.State != nil)
		}

		if again, err := h.encode(p, image.Local(), image.Envelope{Ver: 7}); err != nil || !bytes.Equal(again.Root.Bytes, want) {
			t.Errorf("%s: it goes on as\n%x, %v, came as\n%x", tt.name, again.Root.Bytes, err, want)
		}

		if tt.cut > 0 {
			continue
		}

		if err := h.load(p); err != nil || !cmp.Equal(tt.state, p.State) || p.EncodedSize() != 0 {
			t.Errorf("%s: load() = %v, the state is %v, want %v", tt.name, err, p.State, tt.state)
		}
	}
}

// When a shard has moved, the host drops its states, except those of quarantined processes.
func TestDropAll(t *testing.T) {
	t.Parallel()

	def := testKind(schema.MustDefine[struct{ N int64 }]("k", 1), func(k *kind.Kind) { k.Mirrors = 1 })
	h := &Host{kinds: kind.NewSet([]*kind.Kind{&def}).Kinds, images: &image.Codec{}}
	h.size(2)

	var all []*process

	for i, key := range []string{"a", "b", "c"} {
		all = append(all, h.proc(&handoff.Effect{Shard: 1, Process: segue.Address{Kind: "k", Key: key}}))
		h.proc(&handoff.Effect{Shard: 0, Process: segue.Address{Kind: "k", Key: key}})

		if h.mirrored[1] != i+1 {
			t.Fatalf("%d processes want a mirror, want %d", h.mirrored[1], i+1)
		}
	}

	h.Do([]handoff.Effect{{Kind: handoff.EffectDrop, Shard: 1, Names: []string{"k/b"}}}, &view.View{})

	if left := slices.Collect(byaddress.Values(h.procs[1])); len(left) != 1 || left[0] != all[1] || h.mirrored[1] != 1 || h.procs[0].Len() != 3 {
		t.Errorf("%d processes are left, of which %d want a mirror, and %d elsewhere, want k/b and 3", len(left), h.mirrored[1], h.procs[0].Len())
	}

	for i, p := range all {
		if p.dropped != (i != 1) {
			t.Errorf("%s was dropped: %t", p.Addr, p.dropped)
		}
	}
}

// A mirror never opens the record, so no message ID in the cluster would expire.
func TestProcessThatLeavesUnopenedBlocksNoSurvey(t *testing.T) {
	t.Parallel()

	type state struct{ N int64 }

	h := newTestHost(t, testKind(schema.MustDefine[state]("counter", 1)))
	addr := segue.Address{Kind: "counter", Key: "a"}
	p := h.proc(&handoff.Effect{Process: addr, Shard: segue.ShardOf(addr, uint32(len(h.procs)))})

	h.resendable.setUnopened(p, true)
	h.Delegated(addr)

	if !h.Resendable(func(string, handoff.ClientID) {}) {
		t.Error("the list of resendable messages is incomplete")
	}
}
