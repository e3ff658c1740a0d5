//go:build scenarios

package service_test

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

func TestDeadLettersInBulk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		type (
			mail  struct{ Error string }
			queue struct{ Errors []string }
		)

		var (
			fixed     atomic.Bool
			delivered atomic.Int64
		)

		cfg := release("1.0.0", node.DefaultRetry(node.RetryPolicy{Attempts: 1}),
			node.On("queue", func(t *node.Turn, _ *counter, q queue) (_ none, err error) {
				for i, text := range q.Errors {
					err = errors.Join(err, t.After(fmt.Sprint(i), 0, mail{text}))
				}

				return none{}, err
			}),
			node.On("mail", func(_ *node.Turn, _ *counter, m mail) (none, error) {
				if !fixed.Load() {
					return none{}, errors.New(m.Error)
				}

				delivered.Add(1)

				return none{}, nil
			}))
		c := testcluster.Volatile(seguetest.New(t))
		n := c.Start(cfg)
		other := c.Start(cfg).Admin()

		const senders = admin.MaxDeadLetters + 10

		for i := range senders {
			q := queue{[]string{"refused"}}
			if i == admin.MaxDeadLetters-2 { // the first page ends within this sender
				q.Errors = []string{"refused", "bounced", "bounced", "bounced"}
			}

			_, err := node.Call[none](t.Context(), n.Node, fmt.Sprintf("c/%04d", i), q)
			must(t, err)
		}

		c.Advance(time.Second)

		wantListed := func(f admin.DeadLetterFilter, want int) {
			t.Helper()

			count, distinct := 0, map[string]bool{}

			for page := (admin.DeadLetters{More: true}); page.More; count += len(page.Letters) {
				next, err := other.FindDeadLetters(t.Context(), f, page.Next)
				must(t, err)

				page = next
				for _, d := range page.Letters {
					distinct[d.Process+d.ID] = true
				}
			}

			if count != want || len(distinct) != want {
				t.Errorf("%+v lists %d letters, %d distinct; want %d", f, count, len(distinct), want)
			}
		}
		wantResolved := func(action admin.DeadLetterAction, r admin.BulkDeadLetterRequest, want int) {
			t.Helper()

			if done, err := other.ResolveDeadLettersInBulk(t.Context(), action, r, nil); err != nil || done.Count != want {
				t.Fatalf("%s %+v = %+v, %v; want %d letters", action, r, done, err, want)
			}

			c.Advance(time.Second)
		}
		bounced := admin.DeadLetterFilter{Handler: "mail", Error: "bounced"}

		wantResolved(admin.DiscardDeadLetters, admin.BulkDeadLetterRequest{DeadLetterFilter: bounced, DryRun: true}, 3)
		wantResolved(admin.RetryDeadLetters, admin.BulkDeadLetterRequest{DeadLetterFilter: bounced, Rate: 1}, 3) // they fail again
		wantListed(admin.DeadLetterFilter{}, senders+3)
		wantListed(admin.DeadLetterFilter{Kind: "c", Prefix: "1"}, 10)
		wantListed(admin.DeadLetterFilter{Handler: "add"}, 0)
		wantResolved(admin.DiscardDeadLetters, admin.BulkDeadLetterRequest{DeadLetterFilter: bounced}, 3)

		fixed.Store(true)

		began := time.Now()

		wantResolved(admin.RetryDeadLetters, admin.BulkDeadLetterRequest{All: true, Rate: 200}, senders)
		wantListed(admin.DeadLetterFilter{}, 0)

		if took := time.Since(began); delivered.Load() != senders || took < 5*time.Second {
			t.Errorf("%d letters were delivered in %v of simulated time", delivered.Load(), took)
		}
	})
}
