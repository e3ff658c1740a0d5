package host

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

type (
	event   struct{ At time.Time }
	journal struct {
		At    time.Time
		Pages section.Map[int64, page]
	}
	page struct {
		At   time.Time
		Text []byte
	}
)

// The peers of a test host.
var (
	currentPeer = handoff.Peer{Node: segue.NodeID{2}, Inc: 2}
	unknownPeer = handoff.Peer{Node: segue.NodeID{4}, Inc: 4} // defines no kind
)

func ring[S any](*Turn, *S, event) (struct{}, error) { return struct{}{}, nil }

// newTestHost returns a host with a stopped clock, whose driver owns nothing.
func newTestHost(t *testing.T, kinds ...kind.Kind) *Host {
	t.Helper()

	list := make([]*kind.Kind, len(kinds))
	for i := range kinds {
		list[i] = &kinds[i]
	}

	registry, err := schema.NewRegistry(kind.Schemas(list...)...)
	check(t, err)

	cfg := Standalone(list, registry, func() int64 { return 1 }, slog.New(slog.DiscardHandler))
	h := New(cfg)
	Operator.Register(h, cfg)
	h.OutboxReady = func(segue.Address) {}
	h.images.TrimResidue = func(_ schema.Schema, r schema.Residue) schema.Residue { return r }
	check(t, h.Negotiate(currentPeer, registry.Manifests()))

	d, err := handoff.NewDriver(handoff.Config{
		Self: handoff.Peer{Node: segue.NodeID{1}, Inc: 1}, Shards: 1, Host: h, Arbiter: &plane{},
		Dial:   func(context.Context, segue.NodeID) (net.Conn, error) { return nil, net.ErrClosed },
		Moment: func() handoff.Moment { return handoff.Moment{Now: 1} },
	})
	check(t, err)

	h.Attach(d, 1)
	t.Cleanup(h.Wait)

	return h
}

func check(t *testing.T, err error) {
	t.Helper()

	if err != nil {
		t.Fatal(err)
	}
}

var testKinds = []kind.Kind{
	testKind(schema.MustDefine[event]("event", 1), testOn("ring", ring[event])),
	testKind(schema.MustDefine[journal]("journal", 1), testOn("ring", ring[journal])),
}

// A specimen describes a process.
type specimen struct {
	condition                     string
	timers, outbox, chunks, zones bool
}

var conditions = []string{"live", "ended", "poisoned", "parked", "staged", "lost"}

func specimensOf(condition string) (list []specimen) {
	for i := range 16 {
		list = append(list, specimen{condition, i&1 != 0, i&2 != 0, i&4 != 0, i&8 != 0})
	}

	return list
}

func (s specimen) addr() segue.Address {
	if s.chunks {
		return segue.Address{Kind: "journal", Key: "a"}
	}

	return segue.Address{Kind: "event", Key: "a"}
}

func (s specimen) time(second int64) time.Time {
	if s.zones {
		return time.Unix(second, 0).In(time.FixedZone("Z", 3600))
	}

	return time.Unix(second, 0).UTC()
}

func (s specimen) state() any {
	if !s.chunks {
		return &event{s.time(1)}
	}

	j := &journal{At: s.time(1)}
	for i := range int64(9) {
		j.Pages.Set(i, page{s.time(10 + i), make([]byte, 16<<10)})
	}

	return j
}

func (s specimen) record(t *testing.T, k *kind.Kind) handoff.Record {
	t.Helper()

	body := func(second int64) handoff.Body {
		m := k.Handlers["ring"].Message
		b, err := m.Encode(event{s.time(second)})
		check(t, err)

		return handoff.Body{Name: "ring", Version: 1, Fingerprint: m.FingerprintOf(1), Codec: handoff.CodecMsgpack, Bytes: b}
	}

	r := handoff.Record{Ver: 7, Kind: k.Name}

	switch s.condition {
	case "live", "parked":
		state, err := k.State.Encode(s.state())
		check(t, err)

		r.Schema = 1
		r.Fingerprint = k.State.FingerprintOf(1)
		r.Codec = handoff.CodecMsgpack
		r.State = state
		if s.condition == "parked" {
			r.Schema = 2
		}
	case "poisoned":
		r.Codec, r.Ext = handoff.CodecLost, map[string][]byte{handoff.ExtPoisoned: []byte("panic")}
	case "staged":
		r.Ext = map[string][]byte{handoff.ExtStaged: {1}, "staged/backup": []byte("b")}
	case "lost":
		r.Codec = handoff.CodecLost
	}

	if s.timers {
		r.Timers = []handoff.Timer{{ID: "t", Remaining: int64(time.Hour), Body: body(2)}}
	}

	if s.outbox {
		r.Outbox = []handoff.Outgoing{{To: "event/b", Request: handoff.Request{Client: handoff.ClientID{handoff.ClientOnce}, N: 1, Body: body(3)}}}
	}

	return r
}

// process returns the specimen on a host of its own.
func (s specimen) process(t *testing.T) (*Host, *process) {
	t.Helper()

	h := newTestHost(t, testKinds...)
	r := s.record(t, h.kinds[s.addr().Kind])
	sealed, err := r.Seal(nil, 1)
	check(t, err)

	e := &handoff.Effect{Process: s.addr(), Record: sealed}
	p := h.proc(e)
	h.activate(p, e)

	return h, p
}

func (s specimen) effect() *handoff.Effect {
	return &handoff.Effect{Process: s.addr(), Ver: 7, Exists: true, Lost: s.condition == "lost", Request: &handoff.Request{N: 1}}
}

// A way takes a process out of memory and back in, as a record followed by any chunks that precede it.
type way struct {
	name    string
	without []string // conditions that never take it
	out     func(t *testing.T, h *Host, p *process, e *handoff.Effect) [][]byte
	in      func(t *testing.T, s specimen, parts [][]byte) (*Host, *process)
}

func frozenFor(to handoff.Peer, unread bool) func(*testing.T, *Host, *process, *handoff.Effect) [][]byte {
	return func(t *testing.T, h *Host, p *process, e *handoff.Effect) [][]byte {
		t.Helper()

		e.Unread = unread

		for range 10 { // the driver drops the chunks of a live copy, but the record has their hash
			record, err := h.freeze(p, e, &task{to: to})
			check(t, err)

			if record.Bytes != nil {
				return [][]byte{record.Bytes}
			}
		}

		return nil
	}
}

func afterTurn(to handoff.Peer, set handoff.Effect) func(*testing.T, *Host, *process, *handoff.Effect) [][]byte {
	return func(t *testing.T, h *Host, p *process, e *handoff.Effect) [][]byte {
		t.Helper()

		var res handoff.Ran

		e.Mode = handoff.Local
		e.Seal = set.Seal
		e.Store = set.Store
		e.Whole = set.Whole
		u := update{h: h, p: p, e: e, to: to}
		u.begin()

		if j, ok := p.State.(*journal); ok {
			first, _ := j.Pages.Get(0)
			j.Pages.Set(0, first) // the only entry of a delta
		}

		u.finish(&res, nil)

		if res.Failed+res.Unstored != "" {
			t.Fatal(res.Failed, res.Unstored)
		}

		if res.Stored.Bytes != nil {
			return [][]byte{res.Stored.Bytes}
		}

		return [][]byte{res.Record.Bytes}
	}
}

var ways = []way{
	{name: "peer", in: activated, out: frozenFor(currentPeer, false)},
	{name: "parking", in: activated, out: frozenFor(currentPeer, true)},
	{name: "parking-opaque", in: activated, out: frozenFor(unknownPeer, true)},
	{name: "mirror", in: merged, without: []string{"lost"}, out: afterTurn(currentPeer, handoff.Effect{Seal: true})},
	{name: "store", in: fetched, without: []string{"lost"}, out: afterTurn(handoff.Peer{}, handoff.Effect{Store: true, Whole: true})},
	{name: "store-delta", in: fetched, without: []string{"lost"}, out: afterTurn(handoff.Peer{}, handoff.Effect{Store: true})},
	{name: "store-mirrored", in: fetched, without: []string{"lost"}, out: afterTurn(currentPeer, handoff.Effect{Seal: true, Store: true, Whole: true})},
	{name: "checkpoint", in: resumed, out: func(_ *testing.T, h *Host, _ *process, e *handoff.Effect) [][]byte {
		saved := h.Export(e)

		return append([][]byte{saved.Record}, saved.Pieces...)
	}},
	{name: "backup", in: released, without: []string{"lost", "staged"}, out: func(t *testing.T, h *Host, p *process, e *handoff.Effect) [][]byte {
		t.Helper()

		if !p.Remains() {
			return nil
		}

		return [][]byte{backedUp(t, h, p, e)}
	}},
	{name: "recall", in: activated, without: conditions[1:], out: func(t *testing.T, h *Host, _ *process, e *handoff.Effect) [][]byte {
		t.Helper()

		record, err := h.MirroredRecord(0, e.Process, e.Ver, handoff.Sealed{}, handoff.Peer{})
		check(t, err)

		return [][]byte{record}
	}},
	{name: "rehearsal", in: transcoded, without: []string{"lost"}, out: func(t *testing.T, h *Host, p *process, e *handoff.Effect) [][]byte {
		t.Helper()

		if p.onlyMessages() {
			return nil
		}

		var c Inspection

		h.sample(p, e, &c)
		check(t, c.Unencodable)

		return [][]byte{c.Sealed.Bytes}
	}},
}

// The ways on which Segue 0.2.0 to 0.7.0 move time zones to an entry of the record.
var (
	detaching              = []string{"parking-opaque", "checkpoint", "backup"}
	detachingForContainers = []string{"store", "store-delta", "recall"}
)

// The golden files hold one record of each way, and for each condition a digest of all specimens. They were written by
// Segue 0.2.0, except for the zoned ones.
func TestImagesKeepTheirBytes(t *testing.T) {
	t.Parallel()

	for _, w := range ways {
		t.Run(w.name, func(t *testing.T) {
			t.Parallel()

			encode := func(s specimen) []byte {
				h, p := s.process(t)

				return bytes.Join(w.out(t, h, p, s.effect()), nil)
			}

			var digests []byte

			for _, condition := range conditions {
				sum := sha256.New()

				for _, s := range specimensOf(condition) {
					// Segue 0.2.0 dropped the outbox of a lost process at its second move.
					if !slices.Contains(w.without, condition) && (condition != "lost" || !s.outbox) {
						fmt.Fprintf(sum, "%x\n", sha256.Sum256(encode(s)))
					}
				}

				digests = sum.Sum(digests)
			}

			name := "image-" + w.name
			if slices.Contains(detaching, w.name) {
				name += "-zoned"
			}

			wiretest.Golden(t, name, encode(specimen{condition: "live", timers: true, outbox: true, zones: true}))

			if slices.Contains(detachingForContainers, w.name) {
				name += "-zoned"
			}

			wiretest.Golden(t, name+"-digests", digests)
		})
	}
}
