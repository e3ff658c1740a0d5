//go:build scenarios || e2e || postgres

package storage_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

// Two releases with the same state, of which the later one renames a field of a message or a reply.
type (
	amountV1 struct{ N int64 }
	amountV2 struct{ Count int64 }
	payLater struct{}
)

const paymentDelay = 4 * time.Minute

func renameN() schema.Part { return schema.Lens(1, "Rename N.", schema.Rename("N", "Count")) }

func laterKind[Payment any](one Payment, count func(Payment) int64, options ...node.MessageOption) []node.Kind {
	return kinds("1.0.0",
		node.On("later", func(t *node.Turn, _ *jarV1, _ payLater) (contents, error) {
			return contents{}, t.After("pay", paymentDelay, one)
		}),
		node.On("pay", func(_ *node.Turn, j *jarV1, m Payment) (contents, error) {
			j.Coins += count(m)

			return contents{}, nil
		}, options...))
}

func receiptKind[Receipt any](receipt func(sum int64) Receipt, options ...node.MessageOption) []node.Kind {
	return kinds("1.0.0", node.On("pay", func(_ *node.Turn, j *jarV1, _ payLater) (Receipt, error) {
		j.Coins++

		return receipt(j.Coins), nil
	}, options...))
}

// A part is something other than the state that the later release stores in a later version.
type part struct {
	old, later []node.Kind
	create     func(w *world, n *seguetest.Node, address string) error
	check      func(w *world, n *seguetest.Node, address string) error
}

func timerPart() part {
	return part{
		old:   laterKind(amountV1{1}, func(m amountV1) int64 { return m.N }),
		later: laterKind(amountV2{1}, func(m amountV2) int64 { return m.Count }, node.MessageSteps(renameN())),
		create: func(w *world, n *seguetest.Node, address string) error {
			_, err := node.Call[contents](w.Context(), n.Node, address, payLater{})

			return err
		},
		check: func(w *world, n *seguetest.Node, address string) error {
			if address == jar(0) {
				w.Advance(paymentDelay + time.Second)
			}

			got, err := node.Ask[contents](w.Context(), n.Node, address, "get", struct{}{})
			if err != nil || got.Sum != 2 {
				return errors.Join(fmt.Errorf("the sum is %d, want 2 after the timer", got.Sum), err)
			}

			return nil
		},
	}
}

func replyPart() part {
	return part{
		old:   receiptKind(func(sum int64) amountV1 { return amountV1{sum} }),
		later: receiptKind(func(sum int64) amountV2 { return amountV2{sum} }, node.ReplySteps(renameN())),
		create: func(w *world, n *seguetest.Node, address string) error {
			_, err := node.CallOnce[amountV2](w.Context(), n.Node, "pay", address, payLater{})

			return err
		},
		check: func(w *world, n *seguetest.Node, address string) error {
			got, err := node.CallOnce[amountV1](w.Context(), n.Node, "pay", address, payLater{})
			if err != nil || got.N != 2 {
				return errors.Join(fmt.Errorf("the repeated reply is %d, want 2", got.N), err)
			}

			return nil
		},
	}
}

// After a rollback, the former release can read every part of a process from the store.
func TestRollbackConvertsEveryStoredPart(t *testing.T) {
	for name, p := range map[string]part{"timer": timerPart(), "reply": replyPart()} {
		for way, rollOut := range map[string]func(*world){
			"move": func(w *world) { w.move("1.1.0") },
			"bake": func(w *world) { w.bake("1.1.0") },
		} {
			t.Run(name+"/"+way, func(t *testing.T) {
				inBoth(t, func(w *world) { rollBackPart(w, p, rollOut) })
			})
		}
	}
}

func rollBackPart(w *world, p part, rollOut func(*world)) {
	old, later := w.config("a", "1.0.0"), w.config("b", "1.1.0")
	old.Kinds, later.Kinds = p.old, p.later

	a := w.Start(old)
	w.depositAll(a, "first", 1)

	b := w.Start(later)
	rollOut(w)

	for i := range jars {
		w.check(p.create(w, b, jar(i)))
	}

	w.awaitPassive(b, jars)
	w.Undo()
	w.check(w.Stop(b))
	w.awaitPassive(a, jars)

	for i := range jars {
		if err := p.check(w, a, jar(i)); err != nil {
			w.Fatalf("%s: %v", jar(i), err)
		}
	}
}

func TestPassiveProcessesMeetTheInvariantOfTheNewRelease(t *testing.T) {
	const odd = 13

	strict := schema.MustDefine[jarV1]("jar", 1, schema.Validate(func(j jarV1) error {
		if j.Coins == odd {
			return errors.New("an odd sum")
		}

		return nil
	}))

	in(t, true, func(w *world) {
		cfg := w.config("b", "1.1.0")
		cfg.Kinds = jarKind(strict, func(j *jarV1) (*int64, *[]int64, *[]byte) { return &j.Coins, &j.Rang, &j.Padding }, nil)
		a, b := w.pair(cfg)

		_, err := node.Call[contents](w.Context(), a.Node, jar(0), jarDeposit{N: odd - 1})
		w.check(err)
		w.awaitPassive(a, jars)

		ro, err := w.Admin().StartRollout(w.Context(), admin.StartRequest{To: "1.1.0", Stages: []int{100}})
		w.check(err)

		w.Eventually(func() error {
			ro, err = w.Admin().Rollout(w.Context(), ro.Revision)
			if err != nil || ro.Ledger.Moved+ro.Ledger.Quarantined < jars {
				return errors.Join(fmt.Errorf("the ledger is %+v", ro.Ledger), err)
			}

			return nil
		})

		if got, err := w.get(b, 0); err != nil || got.Sum != odd || ro.Ledger.Quarantined != 1 {
			w.Errorf("get = %+v, %v with %d quarantined, want %d from the former release", got, err, ro.Ledger.Quarantined, odd)
		}
	})
}
