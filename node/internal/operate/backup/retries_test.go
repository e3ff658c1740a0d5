package backup_test

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

type (
	credit   struct{ Cents int64 }
	sendTo   struct{ Address string }
	creditIn struct{ After time.Duration }
)

// A failingBank has accounts whose credits fail until its fault is fixed.
type failingBank struct {
	t     *testing.T
	c     *seguetest.Cluster
	n     *seguetest.Node
	fixed atomic.Bool
}

// A credit waits for its second attempt for about retryDelay, and then becomes a dead letter.
const retryDelay = 20 * time.Second

func newFailingBank(t *testing.T) *failingBank {
	t.Helper()

	b := &failingBank{t: t, c: testcluster.Volatile(seguetest.New(t))}
	b.n = b.c.Start(v1(
		node.On("send", func(t *node.Turn, _ *accountV1, m sendTo) (view, error) {
			return view{}, t.Send(m.Address, credit{100})
		}),
		node.On("credit-in", func(t *node.Turn, _ *accountV1, m creditIn) (view, error) {
			return view{}, t.After("credit", m.After, credit{100})
		}),
		node.On("credit", func(_ *node.Turn, a *accountV1, m credit) (view, error) {
			if !b.fixed.Load() {
				return view{}, errors.New("a dependency is down")
			}

			a.Cents += m.Cents

			return view{}, nil
		}, node.Retry(node.RetryPolicy{Attempts: 2, Delay: retryDelay, MaxDelay: retryDelay})),
	))

	call(t, b.n, account(1), deposit{0})

	return b
}

// send leaves a credit waiting for its retry.
func (b *failingBank) send() {
	if _, err := node.Call[view](b.t.Context(), b.n.Node, account(0), sendTo{account(1)}); err != nil {
		b.t.Fatal(err)
	}

	b.c.Advance(time.Second)
}

// setTimer does the same with a timer.
func (b *failingBank) setTimer() {
	if _, err := node.Call[view](b.t.Context(), b.n.Node, account(1), creditIn{time.Millisecond}); err != nil {
		b.t.Fatal(err)
	}

	b.c.Advance(time.Second)
}

// exhaust lets the pending retries run.
func (b *failingBank) exhaust() { b.c.Advance(retryDelay + time.Second) }

func (b *failingBank) retryLetters() {
	_, err := b.n.Admin().ResolveDeadLetters(b.t.Context(), admin.RetryDeadLetters, admin.DeadLetterRequest{Process: account(1), All: true})
	if err != nil {
		b.t.Fatal(err)
	}

	b.c.Advance(time.Second)
}

// settle fixes the fault, and lets every pending credit take effect.
func (b *failingBank) settle() {
	b.fixed.Store(true)
	b.exhaust()
	b.retryLetters()
	b.fixed.Store(false)
}

// A failed message takes effect once, in whatever form the backup and the running process have it.
func TestRestoreKeepsEachFailedMessageOnce(t *testing.T) {
	type steps []func(*failingBank)

	var (
		send    = (*failingBank).send
		timer   = (*failingBank).setTimer
		exhaust = (*failingBank).exhaust
		retry   = (*failingBank).retryLetters
		settle  = (*failingBank).settle
	)

	for name, tc := range map[string]struct {
		before, after steps // the backup
		want          int64
	}{
		"retry in both":             {steps{send}, nil, 100},
		"retry, then letter":        {steps{send}, steps{exhaust}, 100},
		"retry, then applied":       {steps{send}, steps{settle}, 100},
		"letter in both":            {steps{send, exhaust}, nil, 100},
		"letter, then applied":      {steps{send, exhaust}, steps{settle}, 100},
		"letter, then retry":        {steps{send, exhaust}, steps{retry}, 100},
		"letter, then letter again": {steps{send, exhaust}, steps{retry, exhaust}, 100},
		"timer, then letter":        {steps{timer}, steps{exhaust}, 100},
		"an equal message follows":  {steps{send}, steps{settle, send}, 200},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFailingBank(t)
				for _, step := range tc.before {
					step(b)
				}

				file, _ := backUp(t, b.n)
				for _, step := range tc.after {
					step(b)
				}

				for range 2 { // a repeated restore adds nothing
					restorePart(t, b.n, file, admin.RestoreSelection{Keys: []string{account(1)}}, false)
				}

				wantCents(t, b.n, account(1), 0)
				b.settle()
				wantCents(t, b.n, account(1), tc.want)
			})
		})
	}
}
