package protocol

import (
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/view"
)

// A process does not begin in a shard that was reported as empty, nor does one that
// has ended begin again there, before that was announced; and an announcement is worth
// nothing if a report of none has crossed it.
func TestFirstProcessIsAnnounced(t *testing.T) {
	var (
		self   = view.Peer{Node: segue.NodeID{1}, Inc: 1}
		at     = Moment{Lease: true}
		limits = record.Limits{}.WithDefaults()
		out    Effects
		n      uint64
	)

	r := NewReplica(ReplicaConfig{Self: self, Limits: func(string) *record.Limits { return &limits }, Announces: true})
	r.Applied(view.View{Index: 13, Owner: self, Epoch: 13}, at, &out)

	ask := func(what, key string, want ...EffectKind) Effect {
		t.Helper()

		n++
		out = out[:0]
		r.Request(segue.Address{Kind: "k", Key: key}, &record.Request{Client: record.ClientID{record.ClientLane, byte(n)}, N: 1, Base: 1}, 7, at, &out)

		for i := range max(len(out), len(want)) {
			if i >= len(out) || i >= len(want) || out[i].Kind != want[i] {
				t.Fatalf("%s: effects %+v, want %v", what, out, want)
			}
		}

		return out[0]
	}

	first := ask("the first", "a", EffectAnnounce, EffectRefuse)
	ask("it is being announced", "a", EffectRefuse)

	if got := r.Report(); got != 0 {
		t.Fatalf("Report() = %d, want 0", got)
	}

	r.Announced(first.Turn, true)

	second := ask("a report has crossed it", "a", EffectAnnounce, EffectRefuse)
	r.Announced(second.Turn, false)

	third := ask("it could not be announced", "a", EffectAnnounce, EffectRefuse)
	r.Announced(third.Turn, true)

	run := ask("it was announced", "a", EffectRun)
	if got := r.Report(); got != 1 {
		t.Fatalf("Report() = %d while the first turn runs, want 1", got)
	}

	ask("others follow", "b", EffectRun)
	r.Ran(run.Process, run.Turn, &Ran{Exists: true}, at, &out)
	r.Ran(out[0].Process, out[0].Turn, &Ran{Exists: true}, at, &out)

	run = ask("it ends", "a", EffectRun)
	r.Ran(run.Process, run.Turn, &Ran{}, at, &out)

	run = ask("the other one ends", "b", EffectRun)
	r.Ran(run.Process, run.Turn, &Ran{}, at, &out)

	if got := r.Report(); got != 0 {
		t.Fatalf("Report() = %d after the end of all, want 0", got)
	}

	ask("it is made anew", "a", EffectAnnounce, EffectRefuse)
}

// The former owner of an empty shard does not forward a request that would create its first process. The target
// may not know yet that it is the owner, and would not announce the process.
func TestFirstProcessIsNotPassedOn(t *testing.T) {
	var (
		self, target = view.Peer{Node: segue.NodeID{1}, Inc: 1}, view.Peer{Node: segue.NodeID{2}, Inc: 2}
		session      = view.Session{ID: 27, From: self, To: target, Index: 20}
		at           = Moment{Lease: true}
		limits       = record.Limits{}.WithDefaults()
		out          Effects
	)

	for _, bake := range []bool{false, true} {
		session.Bake = bake
		after := view.View{Index: 22, Owner: target, Epoch: 22, LastSession: 27}

		if bake {
			after.Mirror, after.MirrorSession = self, 27
		}

		r := NewReplica(ReplicaConfig{Self: self, Limits: func(string) *record.Limits { return &limits }, Announces: true})
		r.Applied(view.View{Index: 13, Owner: self, Epoch: 13}, at, &out)
		r.Move(session)
		r.Applied(view.View{Index: 20, Owner: self, Epoch: 13, Session: session, LastSession: 27}, at, &out)
		r.Frame(&frame.Frame{Kind: frame.KindWelcome, Session: 27, Index: 20}, at, &out)
		r.Applied(after, at, &out)

		if r.Role() != Forwarding && r.Role() != Mirroring {
			t.Fatalf("role = %s after the Commit", r.Role())
		}

		out = out[:0]
		r.Request(segue.Address{Kind: "k", Key: "a"}, &record.Request{Client: record.ClientID{record.ClientLane}, N: 1, Base: 1}, 7, at, &out)

		if len(out) != 1 || out[0].Kind != EffectRedirect {
			t.Errorf("bake %v, as %s: effects %+v, want a redirect", bake, r.Role(), out)
		}
	}
}
