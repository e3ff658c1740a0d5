package node_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// replace starts a node and stops the oldest one, without waiting for readiness.
func (c *nodes) replace(cfg node.Config) *testcluster.Node {
	c.tb.Helper()

	next := c.Launch(cfg)
	c.Await("the new node has joined", func() bool {
		s, err := next.Admin().Status(c.ctx)

		return err == nil && s.Shards.Total > 0
	})

	c.MustStop(c.Node(0))

	return next
}

func (c *nodes) awaitParked(n *testcluster.Node, want int) {
	c.tb.Helper()

	operator := n.Admin()
	c.Await(fmt.Sprintf("status counts %d parked processes and no loss", want), func() bool {
		s, err := operator.Status(c.ctx)

		return err == nil && s.Unread == want && s.Losses.Processes == 0 && (want == 0) == (s.Health == admin.Healthy)
	})
}

func (c *nodes) awaitPurse(n *testcluster.Node, process string, want inside) {
	c.tb.Helper()

	c.Await(fmt.Sprintf("%s is %+v", process, want), func() bool {
		got, err := node.Ask[inside](c.ctx, n.Node, process, "look", nil)

		return err == nil && got == want
	})
}

// More processes than quarantine allows cannot go down. They are parked, survive the
// replacement of their keeper and return without an operator.
func TestStopParksWithoutCaps(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const count = 600

		older, newer := unreadConfigs()
		older.Shards, newer.Shards = 2, 2
		c := newNodes(t, newer)
		purseOf := func(i int) (string, inside) {
			return fmt.Sprint("purse/", i), inside{Cents: int64(i), Currency: []string{"USD", "EUR"}[i%2]}
		}

		for i := range count {
			process, p := purseOf(i)
			mustCall[struct{}](t, c.Node(0), process, exchange{p.Currency})
			mustCall[struct{}](t, c.Node(0), process, pay{p.Cents, p.Currency})
		}

		for range 2 {
			keeper := c.replace(older)
			c.awaitParked(keeper, count/2)

			for i := range count {
				process, want := purseOf(i)
				got, err := node.Ask[inside](c.ctx, keeper.Node, process, "look", nil)

				if (want.Currency == "USD" && (err != nil || got != want)) || (want.Currency == "EUR" && !errors.Is(err, segue.ErrPoisoned)) {
					t.Fatalf("%s = %+v, %v at the older release, want dollars served and euros parked", process, got, err)
				}
			}
		}

		reader := c.Launch(newer)

		for i := range count {
			process, want := purseOf(i)
			c.awaitPurse(reader, process, want)
		}

		c.awaitParked(reader, 0)
	})
}

// The only release left cannot take any state. Sectioned states must keep every entry.
func TestStopParksAtIncompatibleRelease(t *testing.T) {
	t.Parallel()

	noop := node.Query("look", func(*node.Turn, *picky, struct{}) (inside, error) { return inside{}, nil })

	for name, kind := range map[string]node.Kind{
		"changed type without a version": node.NewKind(schema.MustDefine[picky]("purse", 1), noop),
		"failing step":                   pickyKind(),
		"step that restarts": node.NewKind(schema.MustDefine[picky]("purse", 2,
			schema.Was[oldPurse](1), schema.Restart(1, "Purses start empty.")), noop),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				good, bad := unreadConfigs()
				bad.Kinds = []node.Kind{kind}
				c := newNodes(t, good)
				coins := []int64{0, 3, 1000, 0, 3, 1000, 0, 3, 1000, 0, 3, 1000}

				for i, n := range coins {
					mustCall[struct{}](t, c.Node(0), fmt.Sprint("purse/", i), stuff{Owner: "Ann", Coins: n})
				}

				c.replace(bad)
				c.awaitParked(c.replace(bad), len(coins))
				reader := c.Launch(good)

				for i, n := range coins {
					c.awaitPurse(reader, fmt.Sprint("purse/", i), inside{Coins: n, Currency: "USD", Owner: "Ann"})
				}

				c.awaitParked(reader, 0)
			})
		})
	}
}
