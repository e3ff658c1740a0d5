//go:build scenarios

package rollout_test

import (
	"context"
	crand "crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

type (
	basket struct {
		Items        map[string]int64
		Limit, Total int64
		Due          time.Time
	}
	put struct {
		Item  string
		Cents int64
	}
	takeOut  struct{ Item string }
	checkOut struct{ Item string }
	abandon  struct{ Why string }
	contents struct{}
	listing  struct {
		Items   []put
		Sorted  []string
		Joined  string
		Coupons map[string]int64
		Gross   float64
	}
)

var errDeclined = errors.New("declined")

func (f fault) baskets(more ...node.KindOption) node.Kind {
	return node.NewKind(schema.MustDefine[basket]("basket", 1), append(more, node.Pure(),
		node.Errors(segue.DeclareError("declined", pick(f, "status", http.StatusGone, http.StatusConflict), errDeclined)),
		node.Init(func(string) basket {
			return basket{Items: pick(f, "nil map", nil, map[string]int64{}), Limit: pick[int64](f, "initial limit", 1, 1000)}
		}),
		node.On("put", func(t *node.Turn, b *basket, m put) (struct{}, error) {
			if m.Cents < 0 && f != "rare check" {
				return struct{}{}, errDeclined
			}

			b.Items[m.Item], b.Due = m.Cents, t.Now().Add(time.Hour)
			b.Total += m.Cents

			return struct{}{}, t.After("abandon", 2*time.Hour, abandon{"idle"})
		}),
		node.On("take", func(_ *node.Turn, b *basket, m takeOut) (struct{}, error) {
			b.Total -= pick(f, "removal", 0, b.Items[m.Item])
			delete(b.Items, m.Item)

			return struct{}{}, nil
		}),
		node.On("checkout", func(t *node.Turn, b *basket, m checkOut) (struct{}, error) {
			if b.Items[m.Item] > 0 && f != "last turn" {
				t.End()
			}

			return struct{}{}, nil
		}),
		node.On("abandon", func(t *node.Turn, b *basket, _ abandon) (struct{}, error) {
			if f == "refactored" {
				t.Cancel("abandon") // it has fired
			}

			if t.Now().After(b.Due) && f != "timer" {
				b.Total = 0
			}

			return struct{}{}, nil
		}),
		node.Query("contents", f.contents),
	)...)
}

func (f fault) contents(_ *node.Turn, b *basket, _ contents) (listing, error) {
	unsorted, sorted := slices.Collect(maps.Keys(b.Items)), slices.Sorted(maps.Keys(b.Items))
	names, net := pick(f, "refactored", sorted, unsorted), float64(b.Total)/100

	l := listing{
		Sorted: slices.Clone(sorted), Joined: strings.Join(names, ","),
		Coupons: map[string]int64{crand.Text(): pick[int64](f, "value under a random key", 6, 5)},
		Gross:   pick(f, "refactored", net*1.19, net+float64(net*pick(f, "tax", 0.190001, 0.19))),
	}

	if f == "stable order" {
		slices.Reverse(l.Sorted)
	}

	for _, name := range names {
		l.Items = append(l.Items, put{name, b.Items[name] + pick[int64](f, "element in map order", 1, 0)})
	}

	return l, nil
}

// fillBaskets leaves 20 baskets with two items each. Each message has been spent.
func fillBaskets(t *testing.T, kind node.Kind) *seguetest.Cluster {
	t.Helper()

	c := testcluster.Volatile(seguetest.New(t))
	old := c.Start(node.Config{Release: "1.0.0", Kinds: []node.Kind{kind}, Shards: 2})

	call := func(key string, messages ...any) {
		for _, m := range messages {
			_, err := node.Call[struct{}](t.Context(), old.Node, "basket/"+key, m)
			if err != nil && !errors.Is(err, errDeclined) {
				t.Fatal(err)
			}
		}
	}

	for i := range int64(20) {
		call(fmt.Sprint(i), put{"fig", 999 + 37*i}, put{"lime", 5}, put{"pear", 7}, takeOut{"pear"})
	}

	call("paid", slices.Repeat([]any{put{"plum", 3}}, 100)...)
	call("paid", put{"plum", -1}, checkOut{"plum"})

	return c
}

// compareWith rehearses a release, and returns the report with its unexpected differences.
func compareWith(t *testing.T, c *seguetest.Cluster, kinds ...node.Kind) (r *admin.Answers, unexpected string) {
	t.Helper()

	next := c.Start(node.Config{Release: "1.1.0", Kinds: kinds})
	r = rehearse(t, c, admin.RehearsalRequest{To: "1.1.0"}).Answers

	if err := c.Stop(next); err != nil {
		t.Fatal(err)
	}

	for _, d := range r.Differences {
		if d.Status == admin.DifferenceUnexpected {
			unexpected += " " + d.Handler + ":" + d.Field
		}
	}

	return r, strings.TrimSpace(unexpected)
}

func TestRealTurnsAreReplayed(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		c := fillBaskets(t, fault("").baskets())

		for f, want := range map[fault]string{
			"":                         "",
			"refactored":               "",
			"removal":                  "basket.take:state.Total",
			"last turn":                "basket.checkout:ended",
			"rare check":               "basket.put:error",
			"status":                   "basket.put:error.status",
			"timer":                    "basket.abandon:state.Total",
			"initial limit":            "basket.Init:state.Limit",
			"nil map":                  "basket.put:error",
			"element in map order":     "basket.contents:reply.Items[].Cents",
			"value under a random key": "basket.contents:reply.Coupons[]",
			"stable order":             "basket.contents:reply.Sorted[]",
			"tax":                      "basket.contents:reply.Gross",
		} {
			if r, got := compareWith(t, c, f.baskets()); got != want {
				t.Errorf("%q differs in %q, want %q: %+v", f, got, want, r)
			}
		}

		r, got := compareWith(t, c, fault("initial limit").baskets(node.InitChanged("Start low.", "state.Limit")))
		if got != "" {
			t.Errorf("a declared change of Init differs in %q", got)
		}

		// Only the basket that has ended had something to check out.
		if !slices.Contains(r.Compared, admin.ComparedHandler{Handler: "basket.checkout", Processes: 1}) ||
			!strings.HasPrefix(r.Summary, "1 handler not compared") {
			t.Errorf("messages without an effect count as compared: %+v", r)
		}
	})
}

func TestOnlyPureLoadersAreCompared(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		var wrongLoads atomic.Int64

		loader := func(f fault) node.KindOption {
			return node.Loader(func(_ context.Context, key string) (basket, error) {
				wrongLoads.Add(pick[int64](f, "wrong", 1, 0))

				if key != "7" {
					return basket{}, segue.ErrNotFound
				}

				return basket{Items: map[string]int64{}, Limit: pick[int64](f, "wrong", 5, 50)}, nil
			})
		}
		c := fillBaskets(t, fault("").baskets(loader(""), node.PureLoader()))

		r, got := compareWith(t, c, fault("").baskets(loader("wrong")))
		if got != "" || wrongLoads.Load() != 0 || !strings.Contains(r.NotCompared[0].Reason, "node.PureLoader") {
			t.Errorf("an undeclared loader ran %d times: %+v", wrongLoads.Load(), r)
		}

		for f, want := range map[fault]string{"": "", "wrong": "basket.Loader:state.Limit"} {
			if r, got := compareWith(t, c, fault("").baskets(loader(f), node.PureLoader())); got != want {
				t.Errorf("%q differs in %q, want %q: %+v", f, got, want, r)
			}
		}
	})
}

// wideBank has more queries than a ledger can list.
func wideBank(cents int64) node.Kind { return wideBankOf(func() int64 { return cents }) }

func wideBankOf(cents func() int64) node.Kind {
	var queries []node.KindOption
	for i := range 50 {
		queries = append(queries, node.Query(fmt.Sprint("query", i), func(*node.Turn, *oldAccount, struct{}) (money, error) {
			return money{cents()}, nil
		}))
	}

	return oldBank(queries...)
}

func TestAcceptanceCoversOnlyListedDifferences(t *testing.T) {
	t.Parallel()

	for _, mode := range []string{"automatic", "readiness", "old node stopped"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()

			synctest.Test(t, func(t *testing.T) {
				b := openBank(t, 1, wideBank(1))
				cfg := gated("1.1.0", wideBank(2))
				cfg.AutoRollout = mode == "automatic"
				next := b.Launch(cfg)

				first := b.outcome(1).Ledger.Answers
				if first.OmittedUnexpected == 0 || len(first.Differences)+first.OmittedUnexpected != 50 {
					t.Fatalf("the first ledger is %+v", first)
				}

				if mode == "old node stopped" {
					if err := b.Stop(b.old); err != nil {
						t.Fatal(err)
					}

					b.accept()
					b.Advance(2 * time.Second)

					if _, err := b.statement(next); err == nil || !strings.Contains(err.Error(), "more differences") {
						t.Errorf("statement: %v; want an error that names the other differences", err)
					}

					return
				}

				b.accept()

				if second := b.outcome(2).Ledger.Answers; second.Verdict != admin.AnswersFail || second.OmittedUnexpected != 0 {
					t.Fatalf("the second ledger is %+v", second)
				}

				b.accept()
				b.WaitReady(next)
			})
		})
	}
}

// No log entry announces that a node without automatic rollouts has passed the comparison.
func TestPassedComparisonEndsUnlistedDifferences(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		var cents atomic.Int64

		b := openBank(t, 1, wideBank(1))
		cfg := gated("1.1.0", wideBankOf(cents.Load))
		cfg.AutoRollout = false
		next := b.Launch(cfg)

		if first := b.outcome(1).Ledger.Answers; first.OmittedUnexpected == 0 {
			t.Fatalf("the ledger is %+v, want unlisted differences", first)
		}

		cents.Store(1)
		b.accept()
		b.WaitReady(next)

		if err := b.Stop(b.old); err != nil {
			t.Fatal(err)
		}

		b.checkAll(next)
	})
}

func TestDroppedFieldsAreNotCompared(t *testing.T) {
	t.Parallel()

	type (
		before struct {
			Last  string
			Lines []put
		}
		after struct{ Amounts []money }
	)

	old := node.NewKind(schema.MustDefine[before]("order", 1), node.Pure(), node.Init(func(string) before { return before{Last: "none"} }),
		node.On("put", func(_ *node.Turn, s *before, m put) (struct{}, error) {
			s.Last, s.Lines = m.Item, append(s.Lines, m)

			return struct{}{}, nil
		}))
	state := schema.MustDefine[after]("order", 3,
		schema.Lens(1, "Rename the lines.", schema.Rename("Lines", "Amounts")),
		schema.Lens(2, "Forget the items.", schema.Drop("Last", ""), schema.Each("Amounts", schema.Drop("Item", ""))))

	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		n := c.Start(node.Config{Release: "1.0.0", Kinds: []node.Kind{old}, Shards: 2})

		if _, err := node.Call[struct{}](t.Context(), n.Node, "order/1", put{"fig", 5}); err != nil {
			t.Fatal(err)
		}

		for fee, want := range []string{"", "order.put:state.Lines[].Cents"} {
			r, got := compareWith(t, c, node.NewKind(state, node.Pure(), node.On("put", func(_ *node.Turn, s *after, m put) (struct{}, error) {
				s.Amounts = append(s.Amounts, money{m.Cents + int64(fee)})

				return struct{}{}, nil
			})))
			if got != want {
				t.Errorf("a fee of %d differs in %q, want %q: %+v", fee, got, want, r)
			}
		}
	})
}
