package node_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

func TestQueriesCannotEndOrSetTimers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		kind := counterWith(schema.MustDefine[counter]("counter", 1),
			node.Query("try", func(turn *node.Turn, _ *counter, method string) (sum, error) {
				switch method {
				case "End":
					turn.End()
				case "Cancel":
					turn.Cancel("tick")
				default:
					return sum{}, turn.After("tick", time.Nanosecond, add{By: 1})
				}

				return sum{}, nil
			}))
		c := newNodes(t, node.Config{Shards: 1, Kinds: []node.Kind{kind}})
		n := c.Node(0)

		mustCall[sum](t, n, "counter/a", add{By: 7})

		for method, want := range map[string]error{"End": segue.ErrBadRequest, "Cancel": segue.ErrBadRequest, "After": segue.ErrHandler} {
			_, err := node.Ask[sum](c.ctx, n.Node, "counter/a", "try", method)
			fails(t, err, want, "cannot call Turn."+method)
			wantSum(t, n, "counter/a", 7)
		}
	})
}
