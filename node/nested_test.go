package node_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

type (
	// A checkout charges the purse with its key twice, and then takes a second.
	checkout struct{ Cents int64 }
	// A checkoutPlan starts a checkout without a caller.
	checkoutPlan struct {
		Timer, Send bool
		Period      time.Duration
	}
)

var errNoFunds = errors.New("insufficient funds")

// A checkoutShop has kinds whose handlers call each other.
type checkoutShop struct {
	via                      atomic.Pointer[node.Node]
	failsLate, offline, jams atomic.Bool
}

func (s *checkoutShop) checkOut(t *node.Turn, c *counter, m checkout) (struct{}, error) {
	for range 2 {
		if _, err := node.Call[sum](t.Context(), s.via.Load(), "purse/"+t.Key(), add{By: m.Cents}); err != nil {
			return struct{}{}, fmt.Errorf("charge: %w", err)
		}
	}

	time.Sleep(time.Second) // simulated: a payment provider

	if s.failsLate.Load() {
		return struct{}{}, errors.New("the provider is down")
	}

	c.N++

	return struct{}{}, nil
}

func (s *checkoutShop) kinds() []node.Kind {
	get := node.Query("get", func(_ *node.Turn, c *counter, _ struct{}) (sum, error) { return sum{c.N}, nil })

	return []node.Kind{
		node.NewKind(schema.MustDefine[counter]("order", 1), get, node.On("buy", s.checkOut),
			node.On("plan", func(t *node.Turn, _ *counter, m checkoutPlan) (_ struct{}, err error) {
				switch {
				case m.Timer:
					err = t.After("buy", 0, checkout{1})
				case m.Send:
					err = t.Send(t.Address().String(), checkout{1})
				default:
					err = t.Every("buy", m.Period, checkout{1})
				}

				return struct{}{}, err
			})),
		node.NewKind(schema.MustDefine[counter]("purse", 1), get,
			node.Errors(segue.DeclareError("no_funds", http.StatusPaymentRequired, errNoFunds)),
			node.Loader(func(context.Context, string) (counter, error) {
				if s.offline.Load() {
					return counter{}, errors.New("the database is restarting")
				}

				return counter{}, nil
			}),
			node.On("add", func(_ *node.Turn, c *counter, m add) (sum, error) {
				switch {
				case m.By > 100:
					return sum{}, errNoFunds
				case s.jams.Load():
					return sum{}, errors.New("the purse is jammed")
				}

				c.N += m.By

				return sum{c.N}, nil
			})),
	}
}

func TestRepeatedTurnDoesNotRepeatItsCalls(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const orders = 48

		var (
			shop    checkoutShop
			calling sync.WaitGroup
		)

		c := startDefault(t, shop.kinds()...)
		n := c.Node(2)
		shop.via.Store(n.Node)

		for i := range orders {
			calling.Go(func() {
				var err error

				switch process := fmt.Sprint("order/", i); i % 4 {
				case 0:
					_, err = node.Call[struct{}](t.Context(), n.Node, process, checkout{1})
				case 1:
					_, err = node.CallOnce[struct{}](t.Context(), n.Node, "first", process, checkout{1})
				default:
					_, err = node.Call[struct{}](t.Context(), n.Node, process, checkoutPlan{Timer: i%4 == 2, Send: true})
				}

				if err != nil {
					t.Error(err)
				}
			})
		}

		c.Advance(500 * time.Millisecond)
		c.Kill(c.Node(0))
		calling.Wait()
		c.Advance(2 * time.Minute)

		for i := range orders {
			wantSum(t, n, fmt.Sprint("order/", i), 1)
			wantSum(t, n, fmt.Sprint("purse/", i), 2)
		}
	})
}

// withCheckouts runs a test on one node.
func withCheckouts(t *testing.T, test func(t *testing.T, c *nodes, shop *checkoutShop)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var shop checkoutShop

		c := newNodes(t, node.Config{Shards: 2, Kinds: shop.kinds()})
		shop.via.Store(c.Node(0).Node)
		test(t, c, &shop)
	})
}

func TestRetryDoesNotRepeatCallsButNewWorkDoes(t *testing.T) {
	withCheckouts(t, func(t *testing.T, c *nodes, shop *checkoutShop) {
		t.Helper()

		for round, fault := range []*atomic.Bool{&shop.failsLate, &shop.jams} {
			fault.Store(true)
			mustCall[struct{}](t, c.Node(0), "order/timer", checkoutPlan{Timer: true})
			mustCall[struct{}](t, c.Node(0), "order/sent", checkoutPlan{Send: true})
			c.Advance(10 * time.Second)
			fault.Store(false)
			c.Advance(30 * time.Second)

			for _, key := range []string{"timer", "sent"} {
				wantSum(t, c.Node(0), "order/"+key, int64(round+1))
				wantSum(t, c.Node(0), "purse/"+key, int64(2*round+2))
			}
		}

		mustCall[struct{}](t, c.Node(0), "order/ticks", checkoutPlan{Period: 5 * time.Second})
		c.Advance(18 * time.Second)
		wantSum(t, c.Node(0), "purse/ticks", 6)
	})
}

func TestErrorOfACalleeKeepsItsMeaning(t *testing.T) {
	withCheckouts(t, func(t *testing.T, c *nodes, shop *checkoutShop) {
		t.Helper()

		n := c.Node(0).Node
		buy := func(id string, cents int64, want error, status int) {
			t.Helper()

			w := httptest.NewRecorder()

			_, err := node.CallOnce[struct{}](t.Context(), n, id, "order/"+id, checkout{cents})
			if err != nil {
				n.WriteError(w, httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", nil), err)
			}

			if !errors.Is(err, want) || w.Code != status {
				t.Errorf("order %s = %v with status %d, want %v with %d", id, err, w.Code, want, status)
			}
		}

		buy("dear", 200, errNoFunds, http.StatusPaymentRequired)
		buy("dear", 200, errNoFunds, http.StatusPaymentRequired)
		shop.offline.Store(true)
		buy("cheap", 1, segue.ErrStartFailed, http.StatusServiceUnavailable)
		shop.offline.Store(false)
		buy("cheap", 1, nil, http.StatusOK)
	})
}
