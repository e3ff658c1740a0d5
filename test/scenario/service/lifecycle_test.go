//go:build scenarios

package service_test

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

func TestLoader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var (
			loads atomic.Int64
			down  atomic.Bool
		)

		options := []node.KindOption{
			node.Errors(segue.DeclareError("closed", http.StatusGone, errClosed)),
			action("send", func(t *node.Turn, _ *counter) error { return t.Send("c/receiver", tick{}) }),
			node.Loader(func(ctx context.Context, key string) (counter, error) {
				loads.Add(1)
				if down.Load() {
					return counter{}, errors.New("database is down")
				}

				if key == "slow" {
					<-ctx.Done()
				}

				return counter{N: 10}, map[string]error{"missing": segue.ErrNotFound, "closed": errClosed, "slow": ctx.Err()}[key]
			}),
		}

		c := testcluster.Volatile(seguetest.New(t))
		old, next := c.Start(release("1.0.0", options...)), c.Start(release("1.1.0", options...))

		expect(t, next, "read", "get", 10)
		expect(t, next, "written", "add", 11)
		c.Rollout("1.1.0")

		expect(t, old, "read", "get", 10)
		if loads.Load() != 2 {
			t.Errorf("%d loads of two processes", loads.Load())
		}

		for key, want := range map[string]error{"missing": segue.ErrNotFound, "closed": errClosed} {
			if err := ask(t, old, key, "get"); !errors.Is(err, want) {
				t.Errorf("query of %s: %v", key, err)
			}
		}

		if err := ask(t, old, "closed", "add"); !errors.Is(err, errClosed) {
			t.Errorf("write: %v", err)
		}

		expect(t, old, "missing", "add", 1)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()

		if _, err := node.Call[counter](ctx, old.Node, "c/slow", tick{}); err == nil {
			t.Error("a loader that timed out created the process")
		}

		down.Store(true)
		expect(t, old, "read", "send", 10)

		if _, err := node.CallOnce[counter](t.Context(), old.Node, "id", "c/retried", tick{}); !errors.Is(err, segue.ErrStartFailed) {
			t.Errorf("failed load: %v", err)
		}

		c.Advance(time.Second)
		down.Store(false)
		c.Advance(time.Second)
		expect(t, old, "receiver", "get", 11)

		if got, err := node.CallOnce[counter](t.Context(), old.Node, "id", "c/retried", tick{}); err != nil || got.N != 11 {
			t.Errorf("retry: %v, %v", got, err)
		}
	})
}

func TestWatchersDoNotPollTheLoader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		type peek struct{}

		var loads atomic.Int64

		cfg := release("1.0.0",
			node.Query("peek", func(_ *node.Turn, s *counter, _ peek) (counter, error) { return *s, nil }),
			node.Loader(func(context.Context, string) (counter, error) { loads.Add(1); return counter{}, segue.ErrNotFound }))
		c := testcluster.Volatile(seguetest.New(t))

		for _, n := range []*seguetest.Node{c.Start(cfg), c.Start(cfg)} {
			go node.Watch[counter](t.Context(), n.Node, "c/a", peek{})(func(counter, error) bool { return true })

			c.Advance(time.Second)
		}

		if n := loads.Load(); n < 2 || n > 6 {
			t.Errorf("%d loads for two watchers", n)
		}
	})
}

func TestIdleExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l hookLog

		every := action("every", func(t *node.Turn, _ *counter) error { return t.Every("t", time.Second, tick{}) })
		c := testcluster.Volatile(seguetest.New(t))
		n := c.Start(release("1.0.0", every, node.ExpireIdle(5*time.Second), l.option()))
		c.Start(release("1.1.0", every, node.ExpireIdle(5*time.Second)))
		expect(t, n, "a", "every", 0)

		for i := range int64(3) {
			c.Advance(4 * time.Second)
			expect(t, n, "a", "get", 4+4*i)
		}

		c.Advance(5 * time.Second)
		l.expect(t, "0 expired")

		expect(t, n, "a", "add", 1)
		c.Rollout("1.1.0")
		l.expect(t, "0 moved")
		c.Advance(5 * time.Second)

		if err := ask(t, n, "a", "get"); !errors.Is(err, segue.ErrNotFound) {
			t.Errorf("idle since its arrival: %v", err)
		}
	})
}

func TestPeriodicTimer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		options := []node.KindOption{
			action("every", func(t *node.Turn, _ *counter) error { return t.Every("t", time.Second, tick{}) }),
			action("zero", func(t *node.Turn, _ *counter) error { return t.Every("t", 0, tick{}) }),
			action("once", func(t *node.Turn, _ *counter) error { return t.After("t", time.Second, tick{}) }),
			action("cancel", func(t *node.Turn, _ *counter) error { t.Cancel("t"); return nil }),
			action("block", func(*node.Turn, *counter) error { time.Sleep(3 * time.Second); return nil }),
		}
		c := testcluster.Volatile(seguetest.New(t))
		n := c.Start(release("1.0.0", options...))
		c.Start(release("1.1.0", options...))

		if err := ask(t, n, "a", "zero"); err == nil {
			t.Error("a period of zero was accepted")
		}

		began := time.Now()

		expect(t, n, "a", "every", 0)
		c.Rollout("1.1.0")
		c.Advance(10500*time.Millisecond - time.Since(began))
		expect(t, n, "a", "block", 10)
		expect(t, n, "a", "once", 11) // three missed ticks became one
		c.Advance(3 * time.Second)
		expect(t, n, "a", "every", 12)
		expect(t, n, "a", "cancel", 12)
		c.Advance(3 * time.Second)
		expect(t, n, "a", "get", 12)
	})
}

func TestCallsFromHandlers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		type relay struct {
			Keys string `msgpack:"keys"` // one letter per process
		}

		var (
			via  *seguetest.Node // owns nothing, so every call crosses the network
			kept atomic.Pointer[context.Context]
		)

		options := []node.KindOption{
			node.Errors(segue.DeclareError("cycle", http.StatusConflict, segue.ErrCallCycle)),
			node.On("relay", func(t *node.Turn, _ *counter, m relay) (counter, error) {
				kept.Store(new(t.Context()))
				if m.Keys != "" {
					return node.Call[counter](t.Context(), via.Node, "c/"+m.Keys[:1], relay{m.Keys[1:]})
				}

				deadline, _ := t.Deadline()

				return counter{int64(time.Until(deadline))}, nil
			}),
		}
		c := testcluster.Volatile(seguetest.New(t))
		c.Start(release("1.0.0", options...))
		via = c.Start(release("1.1.0", options...))

		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()

		for _, keys := range []string{"a", "ba", "bcdb"} {
			if _, err := node.Call[counter](ctx, via.Node, "c/a", relay{keys}); !errors.Is(err, segue.ErrCallCycle) {
				t.Errorf("a%s: %v", keys, err)
			}
		}

		got, err := node.Call[counter](ctx, via.Node, "c/a", relay{"bc"})
		if left := time.Duration(got.N); err != nil || left < time.Second || left > 2*time.Second {
			t.Errorf("the innermost handler had %v: %v", left, err)
		}

		c.Advance(3 * time.Second)

		if _, err := node.Call[counter](*kept.Load(), via.Node, "c/a", tick{}); err != nil {
			t.Errorf("context of a finished turn: %v", err)
		}
	})
}
