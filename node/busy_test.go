package node_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// Callers beyond a process's limit of client sessions wait instead of being refused. A later single caller
// succeeds too.
func TestMoreCallersThanLanes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		kind := counterWith(schema.MustDefine[counter]("counter", 1), node.WithLimits(handoff.Limits{Lanes: 4}))
		c := newNodes(t, node.Config{Kinds: []node.Kind{kind}})

		call := func() {
			if _, err := node.Call[sum](c.ctx, c.Node(0).Node, "counter/1", add{By: 1}); err != nil {
				t.Errorf("a call: %v", err)
			}
		}

		const callers, calls = 32, 10

		var wg sync.WaitGroup

		for range callers {
			wg.Go(func() {
				for range calls {
					call()
				}
			})
		}

		wg.Wait()
		call()

		wantSum(t, c.Node(0), "counter/1", callers*calls+1)
	})
}

// leaflet is a reply that is large beside what a process keeps of them.
type leaflet struct{ Text string }

// Large replies block no caller on any node, and a retry does not run again.
func TestLargeRepliesKeepNobodyOut(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		kind := node.NewKind(schema.MustDefine[counter]("counter", 1),
			node.On("add", func(_ *node.Turn, c *counter, m add) (leaflet, error) {
				c.N += m.By

				return leaflet{strings.Repeat("x", 60_000)}, nil
			}),
			node.Query("get", func(_ *node.Turn, c *counter, _ struct{}) (sum, error) { return sum(*c), nil }),
		)
		c := newNodes(t, node.Config{Kinds: []node.Kind{kind}}, node.Config{Kinds: []node.Kind{kind}})

		const callers, calls = 8, 10

		var wg sync.WaitGroup

		for i := range callers {
			wg.Go(func() {
				for j := range calls {
					n := c.Node(i % len(c.Nodes())).Node
					if _, err := node.Call[leaflet](c.ctx, n, "counter/1", add{By: 1}); err != nil {
						t.Errorf("a call: %v", err)
					}

					if _, err := node.CallOnce[leaflet](c.ctx, n, fmt.Sprint(i, " ", j), "counter/1", add{By: 1}); err != nil {
						t.Errorf("a call with an id: %v", err)
					}
				}
			})
		}

		wg.Wait()

		_, err := node.CallOnce[leaflet](c.ctx, c.Node(0).Node, "0 0", "counter/1", add{By: 1})
		fails(t, err, segue.ErrTooLarge, "counter/1: the request already ran", "evicted from the reply cache")

		wantSum(t, c.Node(1), "counter/1", 2*callers*calls)
	})
}

// An id that was given to another message before is no retry of that.
func TestIDsAreForOneMessage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		kind := node.NewKind(schema.MustDefine[counter]("counter", 1),
			node.On("add", func(_ *node.Turn, c *counter, m add) (sum, error) { c.N += m.By; return sum{c.N}, nil }),
			node.On("clear", func(_ *node.Turn, c *counter, _ struct{}) (sum, error) { c.N = 0; return sum{c.N}, nil }),
		)
		c := newNodes(t, node.Config{Kinds: []node.Kind{kind}})
		n := c.Node(0).Node

		for range 2 {
			if got, err := node.CallOnce[sum](c.ctx, n, "order-17", "counter/1", add{By: 3}); err != nil || got.N != 3 {
				t.Errorf("a call with an id = %v, %v, want 3", got, err)
			}
		}

		_, err := node.CallOnce[sum](c.ctx, n, "order-17", "counter/1", struct{}{})
		fails(t, err, segue.ErrBadRequest, "counter/1", `"add"`, "use a unique ID")
	})
}

// A request that is larger than a mailbox can never be run: its caller is not told to try later.
func TestRequestLargerThanTheMailbox(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		kind := node.NewKind(schema.MustDefine[counter]("counter", 1), node.WithLimits(handoff.Limits{MailboxBytes: 100}),
			node.On("note", func(_ *node.Turn, _ *counter, _ leaflet) (struct{}, error) { return struct{}{}, nil }),
		)
		c := newNodes(t, node.Config{Kinds: []node.Kind{kind}})

		_, err := node.Call[struct{}](c.ctx, c.Node(0).Node, "counter/1", leaflet{strings.Repeat("x", 101)})
		fails(t, err, segue.ErrTooLarge, "counter/1: the request has 1", "holds at most 100")

		if _, err := node.Call[struct{}](c.ctx, c.Node(0).Node, "counter/1", leaflet{"x"}); err != nil {
			t.Errorf("a small request: %v", err)
		}
	})
}
