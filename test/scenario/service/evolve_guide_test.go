//go:build scenarios

package service_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

// The messages that docs/guides/evolve-state.md shows, through a rollout.
func TestGuideToEvolvingMessages(t *testing.T) {
	type (
		book      struct{ Entries int }
		audit     struct{}
		purchase  struct{}
		oldRefund struct{ Cents int }
		newRefund struct {
			Cents  int
			DryRun bool
		}
	)

	ledger := schema.MustDefine[book]("ledger", 1)
	Audit := node.Declare[audit, book](ledger, "audit")
	Checkout := node.Declare[purchase, struct{}](ledger, "checkout", node.RenamedFrom("buy"))
	Refund := node.Declare[newRefund, struct{}](ledger, "refund", node.MustUnderstand("DryRun"),
		node.MessageSteps(schema.Lens(1, "Refunds can be tried.", schema.Add("DryRun", false))))

	checkout := func(t *node.Turn, _ *book, _ purchase) (struct{}, error) {
		return struct{}{}, func() error {
			if served, _ := Audit.Served(t); served {
				return Audit.Send(t, "main", audit{})
			}

			return nil
		}()
	}
	refund := func(*node.Turn, *book, newRefund) (struct{}, error) { return struct{}{}, nil }

	oldKind := node.NewKind(ledger,
		node.On("buy", checkout),
		node.On("refund", func(*node.Turn, *book, oldRefund) (struct{}, error) { return struct{}{}, nil }),
	)
	newKind := node.NewKind(ledger,
		Checkout.On(checkout),
		Refund.On(refund),
		Audit.On(func(_ *node.Turn, b *book, _ audit) (book, error) {
			b.Entries++

			return *b, nil
		}),
	)

	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		old := c.Start(node.Config{Kinds: []node.Kind{oldKind}})
		next := c.Start(node.Config{Release: "1.1.0", Kinds: []node.Kind{newKind}})

		buyAndRefund := func(want error) {
			t.Helper()

			if _, err := node.Call[struct{}](t.Context(), next.Node, "ledger/a", purchase{}); err != nil {
				t.Fatal(err)
			}

			if _, err := node.Call[struct{}](t.Context(), next.Node, "ledger/a", newRefund{DryRun: true}); !errors.Is(err, want) {
				t.Errorf("a dry run = %v, want %v", err, want)
			}
		}

		buyAndRefund(segue.ErrNotYetServed)
		c.Rollout("1.1.0")

		if err := c.Stop(old); err != nil {
			t.Fatal(err)
		}

		c.Advance(10 * time.Second)
		buyAndRefund(nil)
		c.Advance(time.Second)

		if got, err := node.Call[book](t.Context(), next.Node, "ledger/main", audit{}); got.Entries != 2 || err != nil {
			t.Errorf("%d audits, %v, want this one and that of the second purchase", got.Entries, err)
		}
	})
}
