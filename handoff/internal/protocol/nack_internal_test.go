package protocol

import (
	"slices"
	"testing"

	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// docs/internals/wire.md: what was forwarded for a process that the target
// gave back is answered, whatever raft decides.
func TestNackAnswersEverything(t *testing.T) {
	aborted := view.View{Index: 3, Owner: pairSource, Epoch: 3, Assigned: pairTarget, LastSession: 5}
	committed := view.View{Index: 3, Owner: pairTarget, Epoch: 3, LastSession: 5}

	// The process is given back after it ran ticket 2; ticket 3 came behind it,
	// ticket 4 after the target had given up.
	start := func(t *testing.T) *pair {
		t.Helper()

		p := newPair(t)
		p.request(1, 1)
		p.ranAtSource(Ran{Exists: true})
		p.open()
		p.flip()
		p.request(2, 2)
		p.carry()
		p.request(3, 3)
		p.carry()
		p.ranAtTarget(Ran{Exists: true, Failed: "no way back", Reply: record.Reply{Detail: "2"}})

		late := record.Request{Client: record.ClientID{record.ClientLane, 1}, N: 4, Base: 4}
		p.frames = append(p.frames, frame.Frame{Kind: frame.KindForward, Session: 5, Shard: 7, Process: donor, Call: 9, Request: late})
		p.carry()

		if p.source.Role() != Aborting {
			t.Fatalf("the source is %s after a NACK, want aborting", p.source.Role())
		}

		return p
	}

	answered := func(p *pair) []Ticket {
		var list []Ticket

		for _, e := range p.sent {
			if e.Kind == EffectReply || e.Kind == EffectRefuse || e.Kind == EffectRedirect {
				list = append(list, e.Ticket)
			}
		}

		return list
	}

	t.Run("aborted", func(t *testing.T) {
		p := start(t)
		p.atSource(func(out *Effects) { p.source.Applied(aborted, p.at, out) })
		p.ranAtSource(Ran{Exists: true})
		p.ranAtSource(Ran{Exists: true})
		p.atTarget(func(out *Effects) { p.target.Applied(aborted, p.at, out) })
		p.carry()

		if got, want := answered(p), []Ticket{1, 2, 3}; !slices.Equal(got, want) {
			t.Errorf("answered = %d, want %d", got, want)
		}
	})

	t.Run("committed", func(t *testing.T) {
		p := start(t)
		p.applied(committed)
		p.ranAtTarget(Ran{Exists: true})
		p.carry()

		if got, want := answered(p), []Ticket{1, 2, 3}; !slices.Equal(got, want) {
			t.Errorf("answered = %d, want %d", got, want)
		}

		run := p.take(&p.given, EffectRun)
		if run.Request.N != 4 || run.Mode != Local {
			t.Errorf("the new owner runs %d in mode %s, want 4 in mode local", run.Request.N, run.Mode)
		}
	})
}

// docs/internals/handoff.md: a NACK that comes when the Commit may be decided
// aborts, holds nothing, and the next session to that target leaves the process
// behind without trying.
func TestNackAfterCommitWasProposed(t *testing.T) {
	viewOf := func(index uint64, s view.Session) view.View {
		return view.View{
			Index: index, Owner: pairSource, Epoch: 1, Assigned: pairTarget, Session: s, LastSession: max(s.ID, 5), Divisible: true,
		}
	}

	p := newPair(t)
	p.request(1, 1)
	p.ranAtSource(Ran{Exists: true})
	p.open()
	p.flip()
	p.applied(viewOf(2, view.Session{ID: 5, From: pairSource, To: pairTarget, Index: 2}))

	if p.source.Role() != Committing {
		t.Fatalf("the source is %s, want committing", p.source.Role())
	}

	p.request(2, 2)
	p.carry()
	p.ranAtTarget(Ran{Exists: true, Failed: "no way back"})
	p.carry()

	if e := p.take(&p.sent, EffectAbort); e.Hold {
		t.Error("the shard is held")
	}

	p.applied(viewOf(3, view.Session{}))
	p.ranAtSource(Ran{Exists: true})

	next := view.Session{ID: 6, From: pairSource, To: pairTarget}
	if !p.source.Move(next) {
		t.Fatal("Move = false")
	}

	next.Index = 4
	p.applied(viewOf(4, next))
	p.carry()

	if e := p.take(&p.sent, EffectQuarantine); e.Process != donor || e.Detail != "no way back" || e.Session != 6 {
		t.Errorf("quarantined is %s in session %d because of %q", e.Process, e.Session, e.Detail)
	}

	if left := p.source.Unlocal(); len(left) > 0 {
		t.Errorf("%v are still to be flipped", left)
	}
}
