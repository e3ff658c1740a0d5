//go:build scenarios

package service_test

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// The releases. Between the first two, the state and every message and reply change their schema.
const (
	older  = "1.0.0"
	newer  = "2.0.0"
	strict = "2.1.0" // newer, with an invariant that rejects the rich wallets
	alien  = "0.1.0" // it cannot read any wallet
)

// delay is that of timers and retries. It is long enough for a member of a block to stay packed, and outlasts the retry of
// suspected timers after two crashes.
const delay = 150 * time.Second

// An amount is the content of a state, message or reply: euros in the older release, cents in the newer.
type amount interface{ cents() int64 }

type (
	euros struct{ Euros int64 }
	cents struct{ Cents int64 }
)

// A purse is the state of a wallet. Its cards make it worth packing when it is idle.
type purse[A amount] struct {
	Amount A
	Cards  []string
}

func (e euros) cents() int64 { return 100 * e.Euros }
func (c cents) cents() int64 { return c.Cents }

func toCents() []schema.Op {
	up := func(euros int64) (int64, error) { return 100 * euros, nil }
	down := func(cents int64) (int64, error) { return cents / 100, nil }

	return []schema.Op{schema.Rename("Euros", "Cents"), schema.Convert("Cents", up, down)}
}

func step(ops ...schema.Op) schema.Part { return schema.Lens(1, "Amounts are in cents.", ops...) }

// Each message needs a type of its own. The parameter is an amount.
type (
	interest[A amount] struct{ Amount A } // of a timer
	refund[A amount]   struct{ Amount A } // it fails, and waits for a retry
	bonus[A amount]    struct{ Amount A } // it fails, and becomes a dead letter of its receiver
	gift[A amount]     struct{ Amount A } // to a till

	// An order makes a wallet create one of its parts.
	order struct {
		Part  part
		Cents int64
	}
	// A total is the same in all releases, so that the test can read it from any.
	total struct{ Cents int64 }
)

// The tills receive messages from wallets.
const (
	closedTill = "till/closed" // its messages wait in the outbox
	brokenTill = "till/broken" // its messages become dead letters of their senders
)

// A service defines the kinds of all releases. Messages fail until it is repaired.
type service struct{ repaired atomic.Bool }

var errDown = errors.New("a dependency is down")

func (s *service) kinds(release string) []node.Kind {
	inCents := func(n int64) cents { return cents{n} }
	convert := step(schema.In("Amount", toCents()...))
	till := schema.MustDefine[total]("till", 1)

	switch release {
	case older:
		return kindsOf(s, schema.MustDefine[purse[euros]]("wallet", 1), till, func(n int64) euros { return euros{n / 100} }, false)
	case newer:
		return kindsOf(s, schema.MustDefine[purse[cents]]("wallet", 2, convert), till, inCents, true)
	case strict:
		return kindsOf(s, schema.MustDefine[purse[cents]]("wallet", 2, convert, schema.Validate(notRich)), till, inCents, true)
	}

	type unrelated struct{ Name string }

	return []node.Kind{
		node.NewKind(schema.MustDefine[unrelated]("wallet", 1),
			node.Query("total", func(*node.Turn, *unrelated, struct{}) (total, error) { return total{}, nil })),
	}
}

// fortune is what a rich wallet holds beside its other amounts, in cents.
const fortune = 1_000_000

var errRich = errors.New("the wallet is too rich")

func notRich(p purse[cents]) error {
	if p.Amount.Cents >= fortune {
		return errRich
	}

	return nil
}

func kindsOf[A amount](s *service, wallet *schema.Kind[purse[A]], till *schema.Kind[total], of func(cents int64) A, converts bool) []node.Kind {
	var message, reply []node.MessageOption

	if converts {
		message = append(message, node.MessageSteps(step(schema.In("Amount", toCents()...))))
		reply = append(reply, node.ReplySteps(step(toCents()...)))
	}

	add := func(w *purse[A], a A) { w.Amount = of(w.Amount.cents() + a.cents()) }
	addOnceRepaired := func(w *purse[A], a A) error {
		if !s.repaired.Load() {
			return errDown
		}

		add(w, a)

		return nil
	}
	retried := func(attempts int) []node.MessageOption {
		return append([]node.MessageOption{node.Retry(node.RetryPolicy{Attempts: attempts, Delay: delay, MaxDelay: delay})}, message...)
	}

	return []node.Kind{
		node.NewKind(wallet,
			node.On("order", func(t *node.Turn, w *purse[A], o order) (A, error) {
				a, self := of(o.Cents), "wallet/"+t.Key()
				w.Cards = []string{"debit", "credit"}

				switch o.Part {
				case timers:
					return a, t.After("interest", delay, interest[A]{a})
				case outbox:
					return a, t.Send(closedTill, gift[A]{a})
				case retries:
					return a, t.Send(self, refund[A]{a})
				case deadLetters:
					return a, errors.Join(t.Send(self, bonus[A]{a}), t.Send(brokenTill, gift[A]{a}))
				case state, replies:
					add(w, a)
				}

				return a, nil
			}, reply...),
			node.On("interest", func(_ *node.Turn, w *purse[A], m interest[A]) (struct{}, error) {
				return struct{}{}, addOnceRepaired(w, m.Amount)
			}, message...),
			node.On("refund", func(_ *node.Turn, w *purse[A], m refund[A]) (struct{}, error) {
				return struct{}{}, addOnceRepaired(w, m.Amount)
			}, retried(2)...),
			node.On("bonus", func(_ *node.Turn, w *purse[A], m bonus[A]) (struct{}, error) {
				return struct{}{}, addOnceRepaired(w, m.Amount)
			}, retried(1)...),
			node.Query("total", func(_ *node.Turn, w *purse[A], _ struct{}) (total, error) { return total{w.Amount.cents()}, nil })),
		node.NewKind(till,
			node.Loader(func(_ context.Context, key string) (total, error) {
				if "till/"+key == brokenTill && !s.repaired.Load() {
					return total{}, segue.ErrNotFound
				}

				return total{}, nil
			}),
			node.OnActivate(func(_ context.Context, key string, _ *total) (func(node.Reason), error) {
				if "till/"+key == closedTill && !s.repaired.Load() {
					return nil, errDown
				}

				return func(node.Reason) {}, nil
			}),
			node.On("gift", func(_ *node.Turn, t *total, m gift[A]) (struct{}, error) {
				t.Cents += m.Amount.cents()

				return struct{}{}, nil
			}, append(message, node.MustExist())...),
			node.Query("total", func(_ *node.Turn, t *total, _ struct{}) (total, error) { return *t, nil })),
	}
}
