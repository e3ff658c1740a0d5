package node_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// stuckKind has a handler that returns when the test says so.
func stuckKind(begun chan<- string, free <-chan struct{}) node.Kind {
	return counterWith(schema.MustDefine[counter]("counter", 1),
		node.On("wait", func(t *node.Turn, _ *counter, _ lasting) (sum, error) {
			begun <- t.Key()
			<-free

			return sum{}, nil
		}),
	)
}

// A handler that never returns does not keep the node from ending, and is named.
func TestStopWithoutHandlerThatBlocks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		begun, free := make(chan string, 1), make(chan struct{})
		defer close(free)

		c := newNodes(t, node.Config{
			Kinds:          []node.Kind{stuckKind(begun, free)},
			HandoffTimeout: 900 * time.Millisecond, DrainTimeout: time.Second,
		})
		n, ctx := c.Node(0), c.ctx

		calling, giveUp := context.WithCancel(ctx)
		called := make(chan struct{})

		go func() {
			defer close(called)

			_, err := node.Call[sum](calling, n.Node, "counter/stuck", lasting{})
			says(t, err, "counter/stuck")
		}()

		<-begun
		giveUp()
		<-called
		says(t, c.Stop(n), `counter/stuck has been running "wait" for `)

		if !n.Log.Has("level=ERROR", "handler is stuck", "counter/stuck has been running") {
			t.Error("the handler that does not return is not in the log")
		}
	})
}

// A process cannot move while a turn of it runs: the rollout waits for it, and says
// for what.
func TestRolloutNamesHandlerThatBlocks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		begun, free := make(chan string, 1), make(chan struct{})
		kinds := []node.Kind{stuckKind(begun, free)}
		c := newNodes(t, node.Config{Kinds: kinds}, node.Config{Kinds: kinds, Release: "1.0.1"})
		n, operator := c.Node(0), c.Node(0).Admin()

		var wg sync.WaitGroup

		wg.Go(func() {
			if _, err := node.Call[sum](c.ctx, n.Node, "counter/stuck", lasting{}); err != nil {
				t.Errorf("the call that blocked: %v", err)
			}
		})

		<-begun

		r := c.begin(operator, admin.StartRequest{To: "1.0.1"})

		errFound := errors.New("found")

		err := operator.Events(c.ctx, admin.EventFilter{Resume: true, Follow: true, Types: []string{"shard.returned"}},
			func(e admin.Event) error {
				if lacks(e.Text, []string{"1 shard", `counter/stuck has been running "wait" for`}) {
					return nil
				}

				return errFound
			})
		if !errors.Is(err, errFound) {
			t.Errorf("no event names the handler: %v", err)
		}

		if !n.Log.Has("level=WARN", "handler is stuck", "counter/stuck has been running") {
			t.Error("the node does not name the handler")
		}

		close(free)
		wg.Wait()
		c.awaitPhase(operator, r, admin.Completed)
	})
}

// Using a finished turn or a stopped node fails at once.
func TestUseAfterTheEnd(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var kept *node.Turn

		c := newNodes(t, node.Config{
			HandoffTimeout: 900 * time.Millisecond, DrainTimeout: time.Second,
			Kinds: []node.Kind{counterWith(schema.MustDefine[counter]("counter", 1),
				node.On("keep", func(t *node.Turn, _ *counter, _ lasting) (sum, error) { kept = t; return sum{}, nil }),
			)},
		})
		n, ctx := c.Node(0), c.ctx

		mustCall[sum](t, n, "counter/1", lasting{})

		says(t, kept.After("late", time.Second, add{By: 1}), `timer "late" of counter/1: the Turn's handler has already returned`)
		says(t, n.Run(ctx), "Run or Close was already called")
		c.MustStop(n)

		began := time.Now()

		for _, key := range []string{"counter/1", "counter/new"} {
			_, err := node.Call[sum](ctx, n.Node, key, add{By: 1})
			if !errors.Is(err, segue.ErrStopping) || errors.Is(err, segue.ErrDeadline) {
				t.Errorf("a call of %s after the end = %v, want %v", key, err, segue.ErrStopping)
			}
		}

		if took := time.Since(began); took > soon/4 {
			t.Errorf("the calls after the end took %v, want that they do not wait", took)
		}
	})
}
