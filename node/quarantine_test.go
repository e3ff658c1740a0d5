package node_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// fixedKind is a basket whose step takes every cart.
func fixedKind() node.Kind {
	up := func(_ *schema.Ctx, c cart) (basket, error) { return basket{c.N}, nil }
	down := func(_ *schema.Ctx, b basket) (cart, error) { return cart{b.Items}, nil }

	return node.NewKind(
		schema.MustDefine[basket]("cart", 2, schema.Typed(1, "Carts become baskets.", up, down)),
		node.On("add", func(_ *node.Turn, b *basket, m add) (sum, error) { b.Items += m.By; return sum{b.Items}, nil }),
	)
}

// A process that a release cannot take is served by its old owner, and follows
// its shard by itself when that goes to a release that can.
func TestQuarantinedProcessFollows(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t,
			node.Config{Kinds: []node.Kind{cartKind()}},
			node.Config{Release: "1.0.1", Kinds: []node.Kind{basketKind()}},
			node.Config{Release: "1.0.2", Kinds: []node.Kind{fixedKind()}},
		)
		total, operator := int64(0), c.Node(2).Admin()

		buy := func(n *testcluster.Node, by int64) {
			t.Helper()

			total += by
			wantAdd(t, n, "cart/odd", by, total)
		}

		quarantined := func() []admin.Process {
			list, err := operator.Quarantined(c.ctx)
			if err != nil {
				t.Fatal(err)
			}

			return list
		}

		buy(c.Node(0), 13)
		c.rollOut(c.Node(2), "1.0.1") // through the operator's node, whose table may lag the leader's

		buy(c.Node(2), 1)

		for process, want := range map[string]*testcluster.Node{"odd": c.Node(0), "even": c.Node(1)} {
			p, err := operator.Place(c.ctx, segue.Address{Kind: "cart", Key: process})
			if err != nil || p.Owner.Owner != want.Name().String() || (p.Quarantine != nil) != (process == "odd") {
				t.Errorf("Place(cart/%s) = %+v, %v, want it at %s", process, p, err, want.Name())
			}
		}

		// Tried again it is refused again, for what it is now.
		p, err := operator.RetryProcess(c.ctx, "cart/odd")
		if err != nil || p.State != admin.ProcessReturning {
			t.Errorf("RetryProcess() = %+v, %v, want it on its way", p, err)
		}

		c.Await("cart/odd is refused again", func() bool {
			list := quarantined()

			return len(list) == 1 && list[0].State == admin.ProcessQuarantined && strings.Contains(list[0].Reason, "fourteen items")
		})

		c.rollOut(c.Node(0), "1.0.2")
		c.Await("cart/odd follows its shard", func() bool { buy(c.Node(1), 1); return len(quarantined()) == 0 })

		for _, n := range c.Nodes() {
			buy(n, 1)
		}
	})
}

// When the last node that can read a process stops, another node parks the process until a reader joins.
func TestQuarantinedProcessOutlivesItsNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t,
			node.Config{Kinds: []node.Kind{cartKind()}},
			node.Config{Release: "1.0.1", Kinds: []node.Kind{basketKind()}},
		)
		before, after := c.Node(0), c.Node(1)

		mustCall[sum](t, before, "cart/odd", add{By: 13})

		c.rollOut(before, "1.0.1")

		c.MustStop(before)

		_, err := node.Call[sum](c.ctx, after.Node, "cart/odd", add{By: 1})
		fails(t, err, segue.ErrPoisoned, "thirteen items bring bad luck")

		list, err := after.Admin().Quarantined(c.ctx)
		if err != nil || len(list) != 1 || list[0].State != admin.ProcessUnread || list[0].Node != after.Name().String() {
			t.Errorf("quarantined are %+v, %v, want cart/odd, unread", list, err)
		}

		if s, err := after.Admin().Status(c.ctx); err != nil || s.Unread != 1 || s.Health != admin.Degraded {
			t.Errorf("the status is %+v, %v, want it degraded by one process", s, err)
		}

		fixed := c.Start(node.Config{Release: "1.0.2", Kinds: []node.Kind{fixedKind()}})
		c.rollOut(after, "1.0.2")

		c.Await("cart/odd is served again", func() bool {
			got, err := node.Call[sum](c.ctx, fixed.Node, "cart/odd", add{By: 1})

			return err == nil && got.N == 14
		})
	})
}
