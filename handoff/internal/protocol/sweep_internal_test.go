package protocol

import (
	"reflect"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// Whatever happens first to a process at rest has the effects that it has for one
// that is awake.
func TestRest(t *testing.T) {
	for _, tt := range []struct {
		name string
		do   func(p *pair)
	}{
		{"a request", func(p *pair) { p.request(1, 1); p.ranAtSource(Ran{Exists: true}); p.request(2, 2) }},
		{"a query", func(p *pair) { p.request(0, 1) }},
		{"a timer", func(p *pair) { p.atSource(func(out *Effects) { p.source.Fire(donor, "t", p.at, out) }) }},
		{"a session", func(p *pair) { p.open(); p.flip() }},
		{"a fence", func(p *pair) { p.applied(view.View{Index: 2, Owner: pairTarget, Epoch: 2}) }},
	} {
		var effects [2][]Effect

		var frames [2][]frame.Frame

		for i := range effects {
			p := newPair(t)
			p.source.enlist(&process{addr: donor, mode: Local, ver: 3, exists: true})

			if i == 1 {
				p.source.Sweep(p.at.Now)

				if len(p.source.procs) != 0 || p.source.Count() != 1 || !p.source.Knows(donor) {
					t.Fatalf("%s: %d entries and %d processes after the sweep, want none and one", tt.name, len(p.source.procs), p.source.Count())
				}

				p.source.Each(func(addr segue.Address, mode Mode, ver uint64) {
					if addr != donor || mode != Local || ver != 3 {
						t.Errorf("%s: at rest there is %s, %s, version %d", tt.name, addr, mode, ver)
					}
				})
			}

			tt.do(p)

			effects[i], frames[i] = p.sent, append(p.frames, p.back...)
		}

		all := cmp.Exporter(func(reflect.Type) bool { return true })
		if d := cmp.Diff(effects[0], effects[1], all); d != "" {
			t.Errorf("%s: the effects differ from those of a process that is awake:\n%s", tt.name, d)
		}

		if d := cmp.Diff(frames[0], frames[1], all); d != "" {
			t.Errorf("%s: the frames differ from those of a process that is awake:\n%s", tt.name, d)
		}

		if len(effects[0])+len(frames[0]) == 0 {
			t.Errorf("%s has no effect", tt.name)
		}
	}
}

// A process is compacted only if that loses nothing of its entry. Every new field must be considered.
func TestRestLosesNothing(t *testing.T) {
	kept := map[string]bool{
		"addr": true, "ver": true, // in rest
		"exists": true, "mode": true, // the same for all that rest
		"slot": true, "listed": true, "bytes": true, "counts": true, "flip": true, "block": true, // mean nothing outside of a session or a turn
		"confirmed": true, // means nothing without a mirror
	}

	for f := range reflect.TypeFor[process]().Fields() {
		p := process{addr: donor, mode: Local, exists: true}
		if p.pinned(compactionPins) {
			t.Fatal("an existing process without anything else does not rest")
		}

		if kept[f.Name] {
			continue
		}

		set(reflect.NewAt(f.Type, reflect.ValueOf(&p).Elem().FieldByIndex(f.Index).Addr().UnsafePointer()).Elem())

		if !p.pinned(compactionPins) {
			t.Errorf("a process rests although its field %s is set, which is lost then", f.Name)
		}
	}
}

// set gives a value of any type something that is not zero.
func set(v reflect.Value) {
	switch v.Kind() { //nolint:exhaustive // those that there are
	case reflect.Bool:
		v.SetBool(true)
	case reflect.String:
		v.SetString("x")
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		if v.Elem().Kind() == reflect.Slice {
			set(v.Elem())
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
	case reflect.Struct:
		set(reflect.NewAt(v.Field(0).Type(), v.Field(0).Addr().UnsafePointer()).Elem())
	default:
		v.Set(reflect.ValueOf(1).Convert(v.Type()))
	}
}

// A process at rest that gets a shard of its own is there as it was, and its host
// keeps it.
func TestRestApart(t *testing.T) {
	p := newPair(t)
	p.source.enlist(&process{addr: donor, mode: Local, ver: 3, exists: true})
	p.source.Sweep(p.at.Now)

	var out Effects

	other := NewReplica(p.source.cfg)
	p.source.Isolate(donor, other, &out)

	if got := other.procs[donor]; got == nil || got.ver != 3 || !got.exists {
		t.Errorf("in its own shard there is %+v, want version 3", got)
	}

	if !p.source.Knows(donor) || p.source.Count() != 0 {
		t.Errorf("its former shard has %d processes, and knows it: %v", p.source.Count(), p.source.Knows(donor))
	}
}

// What the mirror of an owner has of a process is in its entry.
func TestNoRestWithAMirror(t *testing.T) {
	p := newPair(t)
	p.source.enlist(&process{addr: donor, mode: Local, ver: 3, exists: true, confirmed: 3})
	p.applied(view.View{Index: 2, Owner: pairSource, Epoch: 1, Mirror: pairTarget, MirrorSession: 1})
	p.source.Sweep(p.at.Now)

	if p.source.procs[donor] == nil {
		t.Error("a process rests although it has a mirror")
	}
}

// A message that is still in its sender's outbox must not run again, even if only the ID log
// remembers it.
func TestSweepKeepsLoggedIDs(t *testing.T) {
	for _, exists := range []bool{true, false} {
		p, limits := newPair(t), record.Limits{Once: 1}.WithDefaults()
		x := &process{addr: donor, mode: Local, ver: 2, exists: exists}
		p.source.put(x)

		for i := range 2 {
			x.table.Put(record.Entry{Client: once(i), N: 1, Reply: record.Reply{Body: record.Body{Name: "deposit"}}}, &limits)
		}

		p.at.Now = int64(time.Hour)
		p.source.cfg.Outboxes = func() *record.Outboxes {
			return &record.Outboxes{At: p.at.Now, Pending: map[segue.Address][]record.ClientID{donor: {once(0)}}}
		}
		p.source.Sweep(p.at.Now)

		if !p.source.Remembers(donor, once(0)) {
			t.Errorf("exists %t: the sweep forgot the ID of a pending message", exists)
		}
	}
}
