package node_test

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

type counter struct{ N int64 }

type add struct{ By int64 }

type sum struct{ N int64 }

func counterKind() node.Kind { return counterWith(schema.MustDefine[counter]("counter", 1)) }

// counterWith is the kind of a counter with another schema, or more options.
func counterWith(state *schema.Kind[counter], options ...node.KindOption) node.Kind {
	return node.NewKind(state, append(options,
		node.On("add", func(_ *node.Turn, c *counter, m add) (sum, error) {
			c.N += m.By

			return sum{c.N}, nil
		}),
		node.Query("get", func(_ *node.Turn, c *counter, _ struct{}) (sum, error) { return sum(*c), nil }),
	)...)
}

func TestOneNode(t *testing.T) { // not parallel: it counts what all of the program has
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, node.Config{Shards: 128, Kinds: []node.Kind{counterKind()}})
		n, ctx := c.Node(0), c.ctx

		var wg sync.WaitGroup
		for i := range 16 {
			wg.Go(func() {
				for j := range 100 {
					if _, err := node.Call[sum](ctx, n.Node, fmt.Sprintf("counter/%d", i%4), add{By: 1}); err != nil {
						t.Errorf("call %d: %v", j, err)

						return
					}
				}
			})
		}

		wg.Wait()

		for i := range 4 {
			wantSum(t, n, fmt.Sprintf("counter/%d", i), 400)
		}

		idleProcesses(t, c)
	})
}
