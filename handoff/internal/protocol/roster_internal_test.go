package protocol

import (
	"slices"
	"testing"

	"github.com/segue-cluster/segue/internal/shard/view"
)

// docs/internals/wire.md: the roster is kept current until every process
// was flipped, whatever the source's role, so that a loss is told by name.
func TestRosterIsKeptCurrent(t *testing.T) {
	recovered := func(p *pair) []string {
		p.applied(view.View{Index: 3, Owner: pairTarget, Epoch: 3, LastSession: 5, Recovered: true, Known: 1})

		for _, e := range p.given {
			if e.Kind == EffectLost {
				return e.Names
			}
		}

		return nil
	}

	abort := func(p *pair) {
		p.atSource(func(out *Effects) { p.source.Retreat(5, "because", false, out) })
	}

	for name, c := range map[string]struct {
		before func(p *pair) // the session is opened
		after  func(p *pair) // ROSTER was sent
		lost   []string
	}{
		"born by a turn that ran when it was sent": {
			before: func(p *pair) { p.request(1, 1) },
			after:  func(p *pair) { p.ranAtSource(Ran{Exists: true}) },
			lost:   []string{"donor/1"},
		},
		"a first turn has not ended": {
			before: func(p *pair) { p.request(1, 1) },
			after:  func(*pair) {},
			lost:   []string{"donor/1"},
		},
		"a first turn was refused": {
			before: func(p *pair) { p.request(1, 1) },
			after:  func(p *pair) { p.ranAtSource(Ran{Refusal: "unknown_message"}) },
		},
		"born while aborting": {
			before: func(p *pair) { p.request(1, 1) },
			after:  func(p *pair) { abort(p); p.ranAtSource(Ran{Exists: true}) },
			lost:   []string{"donor/1"},
		},
		"ended": {
			before: func(p *pair) { p.request(1, 1); p.ranAtSource(Ran{Exists: true}) },
			after:  func(p *pair) { p.request(2, 2); p.ranAtSource(Ran{}) },
		},
		"ended while aborting": {
			before: func(p *pair) { p.request(1, 1); p.ranAtSource(Ran{Exists: true}) },
			after:  func(p *pair) { p.request(2, 2); abort(p); p.ranAtSource(Ran{}) },
		},
		"ended, and the rebirth waits for the cutover": {
			before: func(p *pair) { p.request(1, 1); p.ranAtSource(Ran{Exists: true}) },
			after: func(p *pair) {
				p.request(2, 2)
				p.ranAtSource(Ran{})
				p.request(3, 3)
				p.wantNo(EffectRun)
			},
		},
		"flipped": {
			before: func(p *pair) { p.request(1, 1) },
			after:  func(p *pair) { p.ranAtSource(Ran{Exists: true}); p.flip() },
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t)
			c.before(p)
			p.open()
			c.after(p)
			p.carry()

			if got := recovered(p); !slices.Equal(got, c.lost) {
				t.Errorf("lost = %q, want %q", got, c.lost)
			}
		})
	}
}

func (p *pair) wantNo(kind EffectKind) {
	p.t.Helper()

	if i := slices.IndexFunc(p.sent, func(e Effect) bool { return e.Kind == kind }); i >= 0 {
		p.t.Fatalf("unexpected effect %+v", p.sent[i])
	}
}
