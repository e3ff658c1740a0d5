package node_test

import (
	"errors"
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
		n := c.Node(0).Node

		if _, err := node.Call[sum](c.ctx, n, "counter/a", add{By: 7}); err != nil {
			t.Fatal(err)
		}

		for method, want := range map[string]error{"End": segue.ErrBadRequest, "Cancel": segue.ErrBadRequest, "After": segue.ErrHandler} {
			_, err := node.Ask[sum](c.ctx, n, "counter/a", "try", method)
			says(t, err, "cannot call Turn."+method)

			if !errors.Is(err, want) {
				t.Errorf("query that calls %s = %v, want %v", method, err, want)
			}

			if got, err := node.Ask[sum](c.ctx, n, "counter/a", "get", nil); err != nil || got.N != 7 {
				t.Errorf("after %s: get = %v, %v, want 7", method, got, err)
			}
		}
	})
}
