package protocol

import (
	"slices"
	"testing"

	"github.com/segue-cluster/segue/internal/shard/view"
)

// A turn ends when the lease has ended, and the process is flipped before there
// is another one. The reply is given with the next lease, or with the Commit.
func TestReplyOfFlippedProcess(t *testing.T) {
	replies := func(p *pair) []Ticket {
		var list []Ticket

		for _, e := range p.sent {
			if e.Kind == EffectReply {
				list = append(list, e.Ticket)

				if e.Token != (view.Token{Epoch: 1, Session: 5}) {
					t.Errorf("the token is %+v, want that of the turn's end, epoch 1 in session 5", e.Token)
				}
			}
		}

		return list
	}

	start := func(t *testing.T) *pair {
		t.Helper()

		p := newPair(t)
		p.request(1, 1)
		p.open()
		p.at.Lease = false
		p.ranAtSource(Ran{Exists: true})
		p.flip()

		if got := replies(p); got != nil {
			t.Fatalf("answered without a lease: %v", got)
		}

		return p
	}

	t.Run("the lease comes back", func(t *testing.T) {
		p := start(t)
		p.at.Lease = true
		p.atSource(func(out *Effects) { p.source.Leased(p.at, out) })

		if got, want := replies(p), []Ticket{1}; !slices.Equal(got, want) {
			t.Errorf("answered with a lease: %v, want %v", got, want)
		}
	})

	t.Run("the target is the owner", func(t *testing.T) {
		p := start(t)
		p.applied(view.View{Index: 3, Owner: pairTarget, Epoch: 3, LastSession: 5})

		if got, want := replies(p), []Ticket{1}; !slices.Equal(got, want) {
			t.Errorf("answered after the Commit: %v, want %v", got, want)
		}
	})
}
