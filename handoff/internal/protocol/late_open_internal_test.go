package protocol

import (
	"slices"
	"testing"

	"github.com/segue-cluster/segue/internal/shard/view"
)

// A source that was cut off gives an Open up, and asks for another session before it
// hears that the first one was opened after all. That one is aborted, or the shard
// would never move again.
func TestOpenThatShowsUpBehindTheNext(t *testing.T) {
	p := newPair(t)
	first, next := view.Session{ID: 5, From: pairSource, To: pairTarget, Index: 2}, view.Session{ID: 6, From: pairSource, To: pairTarget}

	for _, s := range []view.Session{first, next} {
		if !p.source.Move(s) {
			t.Fatalf("Move(%d) = false", s.ID)
		}

		if s.ID == first.ID {
			p.atSource(func(out *Effects) { p.source.Unlinked(s.ID, nil, out) })
		}
	}

	p.applied(view.View{Index: 2, Owner: pairSource, Epoch: 1, Assigned: pairTarget, Session: first, LastSession: 5})
	p.atSource(func(out *Effects) { p.source.Refused(next.ID, out) })

	aborts := func(e Effect) bool { return e.Kind == EffectAbort && e.Session == first.ID }
	if !slices.ContainsFunc(p.sent, aborts) || p.source.Role() != Aborting {
		t.Errorf("the source is %s after %v, want it to abort session 5", p.source.Role(), p.sent)
	}
}

// A source that was suspended asks for a session with its mirror, which has taken over
// meanwhile. Nothing will come of that, whatever the new owner does next.
func TestOpenAfterTheMirrorTookOver(t *testing.T) {
	p := newPair(t)

	if !p.source.Move(view.Session{ID: 5, From: pairSource, To: pairTarget}) {
		t.Fatal("Move() = false")
	}

	p.applied(view.View{Index: 2, Owner: pairTarget, Epoch: 2, LastSession: 4, Recovered: true})

	if role := p.source.Role(); role != Idle {
		t.Errorf("the source is %s, want %s", role, Idle)
	}

	p.applied(view.View{Index: 3, Owner: pairTarget, Epoch: 2, Session: view.Session{ID: 6, From: pairTarget, To: pairSource}, LastSession: 6})
}

// A mirror that takes over outside of a session leaves the outcome of the last one as it was.
func TestOpenAfterATakeoverWithoutASession(t *testing.T) {
	p := newPair(t)

	if !p.source.Move(view.Session{ID: 5, From: pairSource, To: pairTarget}) {
		t.Fatal("Move() = false")
	}

	p.applied(view.View{Index: 2, Owner: pairTarget, Epoch: 2, LastSession: 4})

	if role := p.source.Role(); role != Idle {
		t.Errorf("the source is %s, want %s", role, Idle)
	}
}
