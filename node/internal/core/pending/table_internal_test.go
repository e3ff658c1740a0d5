package pending

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// A ticket gets one outcome, unless it was dropped before.
func TestTickets(t *testing.T) {
	t.Parallel()

	owner := segue.NodeID{1}
	applied := view.View{Owner: handoff.Peer{Node: owner}, Epoch: 9}
	token := func(t view.Token) segue.Token {
		return segue.Token{Generation: 1, Epoch: t.Epoch, Session: t.Session}
	}

	for _, tt := range []struct {
		name   string
		effect handoff.Effect
		want   Outcome
	}{
		{
			"a reply",
			handoff.Effect{
				Kind: handoff.EffectReply, Token: view.Token{Epoch: 8, Session: 3}, Reply: handoff.Reply{Detail: "hello"},
			},
			Outcome{
				Owner: owner, Epoch: 9, Reply: handoff.Reply{Detail: "hello"},
				Token: segue.Token{Generation: 1, Epoch: 8, Session: 3},
			},
		},
		{
			"a refusal",
			handoff.Effect{Kind: handoff.EffectRefuse, Refusal: "busy", Detail: "too many"},
			Outcome{Owner: owner, Epoch: 9, Refusal: "busy", Detail: "too many"},
		},
		{"a redirect", handoff.Effect{Kind: handoff.EffectRedirect}, Outcome{Owner: owner, Epoch: 9, Redirect: true}},
	} {
		all := NewTable()

		var got []Outcome

		id := all.Add(65, nil, func(o *Outcome) { got = append(got, *o) })
		gone := all.Add(65, nil, func(*Outcome) { t.Errorf("%s: a dropped ticket was answered", tt.name) })
		all.remove(gone)

		if gone == id || gone == 0 {
			t.Errorf("%s: two tickets are %d and %d", tt.name, id, gone)
		}

		for _, ticket := range []handoff.Ticket{id, id, gone, gone + stripes} {
			tt.effect.Ticket = ticket
			all.Complete(&tt.effect, &applied, token)
		}

		if len(got) != 1 || got[0].Reply.Detail != tt.want.Reply.Detail || got[0].Token != tt.want.Token ||
			got[0].Refusal != tt.want.Refusal || got[0].Detail != tt.want.Detail || got[0].Redirect != tt.want.Redirect ||
			got[0].Owner != tt.want.Owner || got[0].Epoch != tt.want.Epoch {
			t.Errorf("%s: the outcomes are %+v, want once %+v", tt.name, got, tt.want)
		}
	}
}

// A caller gets the outcome at whatever time it comes, and else goes when its time
// is over or its context ends, also when that is before the first look.
func TestWaiters(t *testing.T) {
	t.Parallel()

	for _, tt := range []struct {
		name   string
		cancel bool // whether the context ends during the first wait
		most   time.Duration
		answer time.Duration // after which it comes, 0 for never
		want   bool
	}{
		{"at once", false, time.Hour, time.Nanosecond, true},
		{"after a while", false, time.Hour, 10 * scanInterval, true},
		{"in a short time", false, 2 * scanInterval, time.Nanosecond, true},
		{"too late", false, 4 * scanInterval, 0, false},
		{"much too late", false, time.Nanosecond, 0, false},
		{"given up", true, time.Hour, 0, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()

			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()

				all, w := NewTable(), NewWaiter()

				for range 3 { // a waiter is used again
					id := all.Add(1, &w, nil)

					switch {
					case tt.answer > 0:
						time.AfterFunc(tt.answer, func() {
							all.Complete(&handoff.Effect{Kind: handoff.EffectRedirect, Ticket: id}, &view.View{}, nil)
						})
					case tt.cancel:
						time.AfterFunc(3*scanInterval, cancel)
					}

					if got := all.Wait(ctx, id, &w, tt.most, time.Now().Add(tt.most)); got != tt.want || got != w.Outcome.Redirect {
						t.Errorf("wait = %v with the outcome %+v, want %v", got, w.Outcome, tt.want)
					}
				}

				if len(w.signal) != 0 {
					t.Error("a signal is left for the next wait")
				}
			})
		})
	}
}
