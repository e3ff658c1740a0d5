package host

import (
	"crypto/sha256"
	"maps"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/shard/view"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
	"github.com/segue-cluster/segue/node/internal/core/image"
)

// contents is what must survive every way.
type contents struct {
	Condition image.Condition
	State     segue.Digest
	Timers    map[string]handoff.Body
	Outbox    []handoff.Outgoing
	Notes     map[string][]byte
}

func contentsOf(t *testing.T, h *Host, p *process) contents {
	t.Helper()

	unreadable := h.load(p)
	c := contents{Condition: p.Condition(), Timers: map[string]handoff.Body{}, Outbox: p.Outbox(), Notes: maps.Clone(p.Notes())}

	if c.Condition == image.Parked {
		c.State = sha256.Sum256(p.Undecoded().State)
	} else {
		check(t, unreadable)
	}

	if p.State != nil {
		state, err := p.kind.State.Encode(p.State)
		check(t, err)

		c.State = sha256.Sum256(state)
	}

	for id, x := range p.timers {
		c.Timers[id] = x.body
	}

	delete(c.Notes, "sample")

	if c.Condition != image.Live { // it stays packed
		delete(c.Notes, "timers")
		delete(c.Notes, "pieces")
	}

	return c
}

// deliver passes effects for a process to a host, and returns the resulting process.
func deliver(h *Host, s specimen, effects ...handoff.Effect) (*Host, *process) {
	for _, e := range effects {
		e.Process = s.addr()

		if e.Kind == handoff.EffectActivate {
			h.activate(h.arrived(&e), &e)
		} else {
			h.doOne(&e, &view.View{})
		}
	}

	return h, h.proc(s.effect())
}

func activated(t *testing.T, s specimen, parts [][]byte) (*Host, *process) {
	t.Helper()

	h := newTestHost(t, testKinds...)
	for _, chunk := range parts[1:] {
		deliver(h, s, handoff.Effect{Kind: handoff.EffectPiece, Record: handoff.Sealed{Bytes: chunk}})
	}

	return deliver(h, s, handoff.Effect{Kind: handoff.EffectActivate, Record: handoff.Sealed{Bytes: parts[0]}})
}

// earlier returns the specimen before its turn, without timers, outbox and the entry of a delta.
func (s specimen) earlier(t *testing.T) (*Host, *process) {
	t.Helper()

	h, p := specimen{condition: "live", chunks: s.chunks, zones: s.zones}.process(t)
	if j, ok := p.State.(*journal); ok {
		j.Pages.Delete(0)
	}

	return h, p
}

func merged(t *testing.T, s specimen, parts [][]byte) (*Host, *process) {
	t.Helper()

	h, _ := s.earlier(t)

	return deliver(h, s, handoff.Effect{Kind: handoff.EffectMerge, Record: handoff.Sealed{Bytes: parts[0]}}, handoff.Effect{Kind: handoff.EffectRestore})
}

func fetched(t *testing.T, s specimen, parts [][]byte) (*Host, *process) {
	t.Helper()

	h, p := s.earlier(t)
	chain := &handoff.Chain{Records: []handoff.Sealed{{Bytes: parts[0]}}}

	r, err := chain.Records[0].Record(1)
	check(t, err)

	if len(r.Piece) > 0 && !image.Packed(&r) { // a delta
		base, err := h.encode(p, image.Store(), image.Envelope{Ver: 7})
		check(t, err)

		chain.Records = slices.Insert(chain.Records, 0, base.Root)
	}

	record, err := h.images.Compact(s.addr(), chain, nil)
	check(t, err)

	return deliver(h, s, handoff.Effect{Kind: handoff.EffectRestore, Loaded: true, Record: record})
}

func resumed(t *testing.T, s specimen, parts [][]byte) (*Host, *process) {
	t.Helper()

	h := newTestHost(t, testKinds...)

	kept := h.images.Resume(s.addr(), image.Image{Root: handoff.Sealed{Bytes: parts[0]}, Chunks: parts[1:]})
	for _, chunk := range kept.Pieces {
		deliver(h, s, handoff.Effect{Kind: handoff.EffectPiece, Record: chunk})
	}

	return deliver(h, s, handoff.Effect{Kind: handoff.EffectRestore, Record: kept.Record})
}

func released(t *testing.T, s specimen, parts [][]byte) (*Host, *process) {
	t.Helper()

	h, p := deliver(newTestHost(t, testKinds...), s)

	for _, step := range Operator.RestoreSteps(parts[0]) {
		runCommand(t, h, p, s.effect(), restoreMessage, step)
	}

	return h, p
}

func transcoded(t *testing.T, s specimen, parts [][]byte) (*Host, *process) {
	t.Helper()

	if s.condition == "parked" { // a rehearsal sends it unconverted
		return activated(t, s, parts)
	}

	r, err := handoff.Sealed{Bytes: parts[0]}.Record(1)
	check(t, err)

	again, err := newTestHost(t, testKinds...).images.Transcode(s.addr(), r, image.Local())
	check(t, err)

	return activated(t, s, [][]byte{again.Bytes})
}

// liveCopy is the way of a large process to a peer, with the chunks that the driver would send.
func liveCopy(t *testing.T, h *Host, p *process, e *handoff.Effect) [][]byte {
	t.Helper()

	env, err := h.envelope(p, envelopeOf(e))
	check(t, err)

	o, parts := h.images.Copy(&p.Content, h.images.Peer(currentPeer), 1), make([][]byte, 1, 2)

	for parts[0] == nil {
		piece, last, err := o.Next()
		check(t, err)

		var step image.Image
		if last {
			step, err = o.Finish(&p.Content, piece, env)
		} else {
			step.Chunks, err = o.Write(piece)
		}

		check(t, err)

		parts[0] = step.Root.Bytes
		parts = append(parts, step.Chunks...)
	}

	return parts
}

func TestContentSurvivesEveryWay(t *testing.T) {
	t.Parallel()

	for _, w := range ways {
		for i, condition := range conditions {
			if slices.Contains(w.without, condition) {
				continue
			}

			t.Run(w.name+"/"+condition, func(t *testing.T) {
				t.Parallel()

				for _, s := range specimensOf(condition) {
					out, large := w.out, s.chunks && condition == "live"
					if large && w.name == "peer" {
						out = liveCopy
					}

					h, p := s.process(t)

					parts := out(t, h, p, s.effect())
					if parts == nil && !p.Exists() {
						continue // the way has nothing to copy
					}

					want := contentsOf(t, h, p)
					h, p = w.in(t, s, parts)

					if diff := cmp.Diff(want, contentsOf(t, h, p), cmpopts.EquateEmpty()); diff != "" || want.Condition != 1<<i {
						t.Fatalf("%+v in condition %b (-before +after):\n%s", s, want.Condition, diff)
					}
				}
			})
		}
	}
}

// Segue 0.2.0 wrote these records, with their times in UTC and the zones in an entry. A node of 0.1.0 may have stored the legacy ones.
func TestRecordsWithDetachedZonesAreRead(t *testing.T) {
	t.Parallel()

	s := specimen{condition: "live", timers: true, outbox: true, zones: true}

	for _, w := range append([]way{{name: "legacy", in: activated}, {name: "parking-legacy", in: activated}}, ways...) {
		if w.out != nil && !slices.Contains(detaching, w.name) {
			continue
		}

		h, p := s.process(t)
		want := contentsOf(t, h, p)

		h, p = w.in(t, s, [][]byte{wiretest.Read(t, "image-"+w.name)})
		if diff := cmp.Diff(want, contentsOf(t, h, p), cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s (-want +got):\n%s", w.name, diff)
		}
	}
}

// The record of an ended process is packed in a backup. The next state must not inherit its chunks.
func TestProcessIsRecreatedAfterARestore(t *testing.T) {
	t.Parallel()

	s := specimen{condition: "ended", outbox: true, chunks: true}
	h, p := s.process(t)

	h, p = released(t, s, [][]byte{backedUp(t, h, p, s.effect())})
	p.Create(s.state())
	want := contentsOf(t, h, p)

	h, p = fetched(t, s, afterTurn(handoff.Peer{}, handoff.Effect{Store: true, Whole: true})(t, h, p, s.effect()))
	if diff := cmp.Diff(want, contentsOf(t, h, p), cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("the stored process (-want +got):\n%s", diff)
	}
}

// The holder of a packed record cannot apply deltas, so it must get whole records afterwards.
func TestPackedRecordMarksItsHolderAsOpaque(t *testing.T) {
	t.Parallel()

	s := specimen{condition: "live", timers: true}

	for want, to := range map[bool]image.Audience{true: image.Opaque(), false: image.Local()} {
		source, p := s.process(t)
		img, err := source.encode(p, to, image.Envelope{Ver: 1})
		check(t, err)

		target, p := activated(t, s, [][]byte{img.Root.Bytes})
		check(t, target.load(p))

		if p.opaque != want {
			t.Errorf("opaque = %v, want %v", p.opaque, want)
		}
	}
}
