//go:build scenarios

package backup_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

// The accounts of a pair.
const (
	payer   = "account/payer"
	payee   = "account/payee"
	stalled = "account/stalled" // it never accepts a message
)

type pay struct{ To []string }

// A response is what the payee does with a credit.
type response int32

const (
	accepts response = iota
	defers           // the credit stays in the payer's outbox
	refuses          // it cannot be decoded, and becomes a dead letter of the payer
	fails            // it becomes a retry of the payee, and then its dead letter
)

// A pair is a payer that sends credits of 100 cents, and their payee.
type pair struct {
	t        *testing.T
	c        *seguetest.Cluster
	n        *seguetest.Node
	response atomic.Int32
}

func newPair(t *testing.T) *pair {
	t.Helper()

	p := &pair{t: t, c: testcluster.Volatile(seguetest.New(t))}
	p.n = p.c.Start(v1(
		node.OnActivate(func(_ context.Context, key string, _ *accountV1) (func(node.Reason), error) {
			if key == "stalled" || (key == "payee" && response(p.response.Load()) == defers) {
				return nil, errors.New("not yet")
			}

			return func(node.Reason) {}, nil
		}),
		node.On("pay", func(t *node.Turn, a *accountV1, m pay) (_ view, err error) {
			a.Cents -= 100
			for _, to := range m.To {
				err = errors.Join(err, t.Send(to, credit{100}))
			}

			return view{}, err
		}),
		node.On("credit", func(_ *node.Turn, a *accountV1, m credit) (view, error) {
			if response(p.response.Load()) == fails {
				return view{}, errors.New("a dependency is down")
			}

			a.Cents += m.Cents

			return view{}, nil
		}, node.Retry(node.RetryPolicy{Attempts: 2, Delay: retryDelay, MaxDelay: retryDelay}), node.MessageSteps(schema.AfterLoad(p.decoded))),
	))

	call(t, p.n, payer, deposit{0})
	call(t, p.n, payee, deposit{0})

	return p
}

func (p *pair) decoded(*credit) error {
	if response(p.response.Load()) == refuses {
		return errors.New("it is refused")
	}

	return nil
}

func (p *pair) respond(r response) {
	p.response.Store(int32(r))

	if r == defers { // a restore makes it need another activation
		file, _ := backUp(p.t, p.n)
		p.restore(file, payee)
	}
}

func (p *pair) restore(file []byte, keys ...string) {
	restorePart(p.t, p.n, file, admin.RestoreSelection{Keys: keys}, false)
}

func (p *pair) pay(to ...string) {
	if _, err := node.Call[view](p.t.Context(), p.n.Node, payer, pay{to}); err != nil {
		p.t.Fatal(err)
	}

	p.c.Advance(time.Second)
}

func (p *pair) letters() []admin.DeadLetter {
	list, err := p.n.Admin().DeadLetters(p.t.Context(), "")
	if err != nil {
		p.t.Fatal(err)
	}

	return list.Letters
}

// deliver retries the dead letters, and gives the outboxes time for another attempt.
func (p *pair) deliver() {
	for _, letter := range p.letters() {
		_, err := p.n.Admin().ResolveDeadLetters(p.t.Context(), admin.RetryDeadLetters, admin.DeadLetterRequest{Process: letter.Process, IDs: []string{letter.ID}})
		if err != nil {
			p.t.Fatal(err)
		}
	}

	p.c.Advance(10 * time.Second)
}

// settle lets every pending credit take effect.
func (p *pair) settle() {
	p.respond(accepts)
	p.c.Advance(time.Second) // a delivery that has just failed becomes a dead letter, which deliver must find
	p.deliver()
	p.c.Advance(retryDelay)
}

// A stage is where a credit is on its way. Each can follow the earlier ones.
type stage int

const (
	unsent stage = iota
	inOutbox
	payerLetter
	inRetry
	payeeLetter
	applied
)

func (s stage) String() string {
	return [...]string{"unsent", "outbox", "payer's letter", "retry", "payee's letter", "applied"}[s]
}

// advance takes the credit from one stage to a later one.
func (p *pair) advance(from, to stage) {
	if from == to {
		return
	}

	p.respond([...]response{inOutbox: defers, payerLetter: refuses, inRetry: fails, payeeLetter: fails, applied: accepts}[to])

	if from == unsent {
		p.pay(payee)
	} else {
		p.deliver()
	}

	if to >= payeeLetter {
		p.c.Advance(retryDelay)
	}

	holder := ""
	for _, letter := range p.letters() {
		holder += letter.Process
	}

	if want := [applied + 1]string{payerLetter: payer, payeeLetter: payee}[to]; holder != want {
		p.t.Fatalf("at the stage %q, dead letters are held by %q, want %q", to, holder, want)
	}
}

// wantAfterRestore returns the payee's cents once all is settled, and the start of the reason of a
// dead letter that the operator must discard first.
func wantAfterRestore(saved, now stage, sender, receiver bool) (cents int64, discard string) {
	switch {
	case sender && receiver && saved == unsent && (now == inRetry || now == payeeLetter):
		return 0, "not in the restored backup" // the payee does not know who sent it
	case sender && receiver && saved == unsent:
		return 0, ""
	case sender && receiver:
		return 100, ""
	case sender && (saved == inOutbox || saved == payerLetter) && now >= inRetry:
		return 100, "restored from a backup without its receiver"
	case receiver && saved < inRetry && now == applied:
		return 0, "" // its effect is among the payee's discarded writes
	}

	return 100, ""
}

// A credit is at one stage during the backup and at the same or a later one during the restore.
func TestRestoreOfSenderAndReceiver(t *testing.T) {
	for name, keys := range map[string][]string{"both": {payer, payee}, "sender": {payer}, "receiver": {payee}} {
		for saved := range applied {
			for now := max(saved, inOutbox); now <= applied; now++ {
				t.Run(name+"/"+saved.String()+", then "+now.String(), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						p := newPair(t)
						p.advance(unsent, saved)
						file, _ := backUp(t, p.n)
						p.advance(saved, now)

						for range 2 { // a repeated restore adds nothing
							p.restore(file, keys...)
						}

						cents, reason := wantAfterRestore(saved, now, name != "receiver", name != "sender")
						if reason != "" {
							p.discard(reason)
						}

						p.settle()
						wantCents(t, p.n, payee, cents)

						if left := p.letters(); len(left) > 0 {
							t.Errorf("dead letters remain: %+v", left)
						}
					})
				})
			}
		}
	}
}

// discard discards the one dead letter whose reason begins with a text.
func (p *pair) discard(reason string) {
	var found []admin.DeadLetter

	for _, letter := range p.letters() {
		if strings.HasPrefix(letter.Reason, reason) {
			found = append(found, letter)
		}
	}

	if len(found) != 1 {
		p.t.Fatalf("dead letters = %+v, want one with the reason %q", p.letters(), reason)
	}

	_, err := p.n.Admin().ResolveDeadLetters(p.t.Context(), admin.DiscardDeadLetters, admin.DeadLetterRequest{Process: found[0].Process, IDs: []string{found[0].ID}})
	if err != nil {
		p.t.Fatal(err)
	}
}

// While another receiver stalls, a delivered message stays in its outbox for some seconds.
func TestRestoreOfAnUnacknowledgedMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.respond(defers)
		p.pay(payee, stalled)
		file, _ := backUp(t, p.n)

		p.respond(accepts)

		for call(t, p.n, payee, get{}).Cents == 0 {
			p.c.Advance(10 * time.Millisecond)
		}

		p.restore(file, payer, payee)
		p.settle()
		wantCents(t, p.n, payee, 100)
	})
}

// A dead letter of the backup stays without effect if the payee of the backup has already received it.
func TestRestoreOfALetterThatWasDelivered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.advance(unsent, inOutbox)
		file, _ := backUp(t, p.n)
		p.advance(inOutbox, applied)
		p.restore(file, payer)

		if letters := p.letters(); len(letters) != 1 {
			t.Fatalf("dead letters = %+v, want the credit", letters)
		}

		file, _ = backUp(t, p.n)
		p.restore(file, payer, payee)
		p.settle()
		wantCents(t, p.n, payee, 100)
	})
}

// A restore of one side alone, as after an interruption, does not spoil a later one of both.
func TestRestoreOfBothFollowsThatOfOne(t *testing.T) {
	for _, first := range []string{payer, payee} {
		t.Run(first, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair(t)
				p.advance(unsent, inOutbox)
				file, _ := backUp(t, p.n)
				p.advance(inOutbox, applied)

				p.restore(file, first)
				p.restore(file, payer, payee)
				p.settle()
				wantCents(t, p.n, payee, 100)
			})
		})
	}
}
