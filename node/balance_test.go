package node_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

// Nodes that join get their share of what the others of their release have, and so
// does one that was drained, under calls. Those of another release get nothing.
func TestBalance(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := node.Config{Kinds: []node.Kind{counterKind()}, Shards: 64, BalanceAfter: 200 * time.Millisecond}
		c := newNodes(t, cfg)
		operator := c.Node(0).Admin()
		l := c.startLoad(c.Nodes(), 100)

		newer := cfg
		newer.Release = "1.0.1"

		for _, cfg := range []node.Config{newer, cfg, cfg} {
			c.Start(cfg)
		}

		shares := func(what string, want ...int) {
			t.Helper()
			c.Await(what, func() bool {
				for i, n := range want {
					has, err := operator.Owners(c.ctx, admin.OwnerFilter{Node: c.Node(i).Name().String(), State: admin.ShardOwned})
					if err != nil || len(has) < n || (n == 0 && len(has) > 0) {
						return false
					}
				}

				return true
			})
		}

		// If the last node joins while shards move, a difference of up to four shards remains.
		shares("all have their share", 19, 0, 19, 19)

		c.drain(operator, c.Node(2).Name().String())

		shares("two have all", 32, 0, 0, 32)

		if _, err := operator.Undrain(c.ctx, c.Node(2).Name().String()); err != nil {
			t.Fatal(err)
		}

		shares("all have their share again", 21, 0, 21, 21)
		l.check()
	})
}
