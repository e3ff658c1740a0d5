package node_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// wallet is a process that pays others, and knows what it got.
type wallet struct {
	Cents int64
	From  []string // the payers, in order
}

type (
	spend struct {
		To    []string
		Cents int64
		Last  bool // it ends then
	}
	paid struct {
		By    string
		Cents int64
	}
	look struct{ Send string }
	seen struct {
		Cents int64
		From  []string
	}
	count   struct{}
	counted struct{ Cents int64 }
)

func walletKind(options ...node.KindOption) node.Kind {
	return node.NewKind(schema.MustDefine[wallet]("wallet", 1), append(options,
		node.On("spend", func(t *node.Turn, p *wallet, m spend) (struct{}, error) {
			for _, to := range m.To {
				if err := t.Send(to, paid{By: t.Key(), Cents: m.Cents}); err != nil {
					return struct{}{}, err
				}

				p.Cents -= m.Cents
			}

			if m.Last {
				t.End()
			}

			return struct{}{}, nil
		}),
		node.On("paid", func(_ *node.Turn, p *wallet, m paid) (struct{}, error) {
			p.Cents += m.Cents
			p.From = append(p.From, m.By)

			return struct{}{}, nil
		}),
		node.Query("count", func(_ *node.Turn, p *wallet, _ count) (counted, error) { return counted{p.Cents}, nil }),
		node.Query("look", func(t *node.Turn, p *wallet, m look) (seen, error) {
			if m.Send != "" {
				return seen{}, t.Send(m.Send, paid{By: t.Key()})
			}

			return seen{Cents: p.Cents, From: p.From}, nil
		}),
	)...)
}

// cents returns what a purse holds, 0 if there is none.
func cents(tb testing.TB, n *testcluster.Node, process string) int64 {
	tb.Helper()

	s, err := node.Call[counted](tb.Context(), n.Node, process, count{})
	if err != nil && !errors.Is(err, segue.ErrNotFound) {
		tb.Fatal(err)
	}

	return s.Cents
}

// Messages arrive once and in their order, those to the sender itself and those of a
// process that ends with its turn, too.
func TestSend(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, node.Config{Kinds: []node.Kind{walletKind()}})
		n := c.Node(0)
		send := func(from string, m spend) {
			t.Helper()

			mustCall[struct{}](t, n, "wallet/"+from, m)
		}

		for i := range int64(20) {
			send("a", spend{To: []string{"wallet/b", "wallet/c", "wallet/a"}, Cents: i})
		}

		send("last", spend{To: []string{"wallet/b"}, Cents: 1000, Last: true})

		c.Await("all is paid", func() bool {
			return cents(t, n, "wallet/a") == -380 && cents(t, n, "wallet/b") == 1190 && cents(t, n, "wallet/c") == 190
		})

		if _, err := node.Call[seen](t.Context(), n.Node, "wallet/last", look{}); !errors.Is(err, segue.ErrNotFound) {
			t.Errorf("the process that ended answers %v, want %v", err, segue.ErrNotFound)
		}
	})
}

// A busy receiver does not delay messages to other receivers.
func TestSendPastABusyReceiver(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		busy, rest := make(chan struct{}), make(chan struct{})
		clerk := node.NewKind(schema.MustDefine[wallet]("clerk", 1),
			node.On("paid", func(*node.Turn, *wallet, paid) (struct{}, error) {
				close(busy)
				<-rest

				return struct{}{}, nil
			}))
		c := newNodes(t, node.Config{Kinds: []node.Kind{walletKind(), clerk}, CallTimeout: 10 * time.Minute})
		n := c.Node(0)

		t.Cleanup(func() { close(rest) })

		for _, to := range []string{"clerk/a", "wallet/b"} {
			mustCall[struct{}](t, n, "wallet/a", spend{To: []string{to}, Cents: 1})

			if to == "clerk/a" {
				<-busy
			}
		}

		c.Await("the other one is paid", func() bool { return cents(t, n, "wallet/b") == 1 })
	})
}

// Send refuses an invalid message during the turn, with the reason.
func TestSendRefuses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newNodes(t, node.Config{Kinds: []node.Kind{walletKind()}}).Node(0)

		for want, to := range map[string]string{
			"nobody":         "nobody",
			`kind "wallets"`: "wallets/a",
		} {
			if _, err := node.Call[struct{}](t.Context(), n.Node, "wallet/a", spend{To: []string{to}}); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("a message to %q: %v, want an error with %q", to, err, want)
			}
		}

		mustCall[struct{}](t, n, "wallet/a", spend{})

		if _, err := node.Call[seen](t.Context(), n.Node, "wallet/a", look{Send: "wallet/b"}); err == nil || !strings.Contains(err.Error(), "query") {
			t.Errorf("a query sends a message: %v", err)
		}

		many := spend{To: make([]string, 20_000)}
		for i := range many.To {
			many.To[i] = fmt.Sprintf("wallet/%d", i)
		}

		if _, err := node.Call[struct{}](t.Context(), n.Node, "wallet/a", many); err == nil || !strings.Contains(err.Error(), "several turns") {
			t.Errorf("%d messages in a turn: %v, want an error with the limit", len(many.To), err)
		}
	})
}

// Money is neither made nor lost while it goes around and everything moves to another
// release and back.
func TestSendWhileMoving(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		kinds := []node.Kind{walletKind()}
		c := newNodes(t, node.Config{Shards: 64, Kinds: kinds}, node.Config{Release: "1.0.1", Kinds: kinds})
		operator := c.Node(0).Admin()

		const wallets, rounds = 40, 6

		name := func(i int) string { return fmt.Sprintf("wallet/%d", i%wallets) }
		payments := 0

		for r := range rounds {
			to := "1.0.1"
			if r%2 == 1 {
				to = "1.0.0"
			}

			ro := c.begin(operator, admin.StartRequest{To: to, BakeMS: int64(r%3) * 100})

			for over := false; !over; {
				for i := range wallets {
					m := spend{To: []string{name(i + 1), name(i * 7), name(i + r)}, Cents: int64(i)}
					mustCall[struct{}](t, c.Node(i%2), name(i), m)

					payments += len(m.To)
				}

				ro, err := operator.Rollout(t.Context(), ro.Revision)
				over = err == nil && ro.Phase.Ended()
				if err != nil || (over && ro.Phase != admin.Completed) {
					t.Fatalf("rollout: %+v, %v", ro, err)
				}
			}
		}

		var sum int64

		c.Await("all is paid", func() bool {
			got := 0
			sum = 0

			for i := range wallets {
				s, err := node.Call[seen](t.Context(), c.Node(0).Node, name(i), look{})
				if err != nil {
					t.Fatal(err)
				}

				got += len(s.From)
				sum += s.Cents
			}

			if got > payments {
				t.Fatalf("%d payments arrived of %d", got, payments)
			}

			return got == payments
		})

		if sum != 0 {
			t.Errorf("there are %d cents, want as many as before: 0", sum)
		}

		t.Logf("%d payments", payments)
	})
}

// bankKind is a kind that only the newer release has.
func bankKind() node.Kind {
	return node.NewKind(schema.MustDefine[wallet]("bank", 1),
		node.On("paid", func(_ *node.Turn, p *wallet, m paid) (struct{}, error) {
			p.Cents += m.Cents

			return struct{}{}, nil
		}),
		node.Query("count", func(_ *node.Turn, p *wallet, _ count) (counted, error) { return counted{p.Cents}, nil }))
}

const banks = 32

// payBanks starts a rollout that waits half way, and has a wallet pay a cent to each bank: half
// of them are at the old release.
func payBanks(t *testing.T, c *nodes, operator *admin.Client) admin.Rollout {
	t.Helper()

	ro := c.begin(operator, admin.StartRequest{To: "1.0.1", Stages: []int{50, 100}, StageMS: admin.StageHold})

	c.awaitPhase(operator, ro, admin.Paused)

	var to []string
	for i := range banks {
		to = append(to, fmt.Sprint("bank/", i))
	}

	// A wallet at the old release cannot send to a bank: one at the new one is needed.
	sent := false
	for i := 0; i < 100 && !sent; i++ {
		_, err := node.Call[struct{}](t.Context(), c.Node(1).Node, fmt.Sprint("wallet/", i), spend{To: to, Cents: 1})
		sent = err == nil
	}

	c.Await("the message arrives where it is known", func() bool { return paidBanks(t, c) > 0 })

	if n := paidBanks(t, c); !sent || n == banks {
		t.Fatalf("sent: %v; %d of %d messages arrived, half of them at the old release", sent, n, banks)
	}

	return ro
}

// paidBanks counts the banks that got their cent.
func paidBanks(t *testing.T, c *nodes) (n int) {
	t.Helper()

	for i := range banks {
		if got, err := node.Call[counted](t.Context(), c.Node(1).Node, fmt.Sprint("bank/", i), count{}); err == nil && got.Cents == 1 {
			n++
		}
	}

	return n
}

// A message to a process whose owner does not know it yet waits for the rollout.
func TestSendWaitsForTheRelease(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, node.Config{Shards: 16, Kinds: []node.Kind{walletKind()}},
			node.Config{Release: "1.0.1", Kinds: []node.Kind{walletKind(), bankKind()}})
		operator := c.Node(0).Admin()
		ro := payBanks(t, c, operator)

		if _, err := operator.ResumeRollout(t.Context(), ro.Revision, admin.ResumeRequest{}); err != nil {
			t.Fatal(err)
		}

		c.Await("the others arrive", func() bool { return paidBanks(t, c) == banks })
	})
}

// It also waits if its sender has gone back, too, and no node knows it.
func TestSendWaitsOverARollback(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, node.Config{Shards: 16, Kinds: []node.Kind{walletKind()}},
			node.Config{Release: "1.0.1", Kinds: []node.Kind{walletKind(), bankKind()}})
		operator := c.Node(0).Admin()
		ro := payBanks(t, c, operator)

		c.abort(operator, ro)
		c.awaitPhase(operator, ro, admin.RolledBack)
		text := ""

		c.Await("the old node tries some message a second time", func() bool {
			_, text = c.Node(0).Probe(t.Context(), "/metrics")
			_, tries, _ := strings.Cut(text, `segue_calls_total{code="unknown_kind"} `)

			n := 0
			_, err := fmt.Sscan(tries, &n)

			return err == nil && n > banks
		})

		if strings.Contains(text, `segue_turn_errors_total{code="unknown_kind"}`) {
			t.Error("the old release is said to fail, since it does not know what the new one wants")
		}

		c.begin(operator, admin.StartRequest{To: "1.0.1"})

		c.Await("the others arrive", func() bool { return paidBanks(t, c) == banks })
	})
}

// BenchmarkSend has 16 processes send messages to another one, one in each turn, until
// the last one is there.
func BenchmarkSend(b *testing.B) {
	c := newLoopbackNodes(b, node.Config{Kinds: []node.Kind{walletKind()}})
	n := c.Node(0)

	const senders = 16

	b.ReportAllocs()

	before := processorTime(b)

	b.ResetTimer()

	var wg sync.WaitGroup

	for s := range senders {
		wg.Go(func() {
			for i := s; i < b.N; i += senders {
				if _, err := node.Call[struct{}](b.Context(), n.Node, fmt.Sprint("wallet/", s), spend{To: []string{"wallet/all"}, Cents: 1}); err != nil {
					b.Error(err)
				}
			}
		})
	}

	wg.Wait()
	c.Await("all is paid", func() bool { return cents(b, n, "wallet/all") == int64(b.N) })
	b.StopTimer()
	b.ReportMetric(float64(processorTime(b)-before)/float64(b.N), "cpu-ns/op")
}
