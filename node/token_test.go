package node_test

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// guarded is a store outside of the cluster that refuses what comes with a lower
// token than it has seen of the same process.
type guarded struct {
	mu        sync.Mutex // guards the fields below
	highest   map[segue.Address]segue.Token
	delegated int // writes under a session
}

func (g *guarded) write(turn *node.Turn) error {
	g.mu.Lock()
	defer g.mu.Unlock()

	addr, token := turn.Address(), turn.Token()
	if had := g.highest[addr]; token.Compare(had) < 0 {
		return fmt.Errorf("a write under %s came after one under %s", token, had)
	}

	g.highest[addr] = token

	if token.Session != 0 {
		g.delegated++
	}

	return nil
}

// Processes write to an external store in every turn, while they move and return, singly and all together. The
// store refuses only unacknowledged turns, which a target runs after an Abort.
func TestStoreBehindTokens(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store := &guarded{highest: map[segue.Address]segue.Token{}}

		old := node.NewKind(schema.MustDefine[cart]("cart", 1),
			node.On("add", func(turn *node.Turn, c *cart, m add) (sum, error) {
				if err := store.write(turn); err != nil {
					return sum{}, err
				}

				c.N += m.By

				return sum(*c), nil
			}))

		// Some states that the next release has changed cannot be converted back. The process then continues on
		// its previous node.
		down := func(_ *schema.Ctx, b basket) (cart, error) {
			if b.Items%10 == 9 {
				return cart{}, errors.New("a cart cannot hold this")
			}

			return cart{b.Items}, nil
		}
		up := func(_ *schema.Ctx, c cart) (basket, error) { return basket{c.N}, nil }
		next := node.NewKind(schema.MustDefine[basket]("cart", 2, schema.Typed(1, "Carts become baskets.", up, down)),
			node.On("add", func(turn *node.Turn, b *basket, m add) (sum, error) {
				if err := store.write(turn); err != nil {
					return sum{}, err
				}

				b.Items += m.By

				return sum{b.Items}, nil
			}))

		c := newNodes(t, node.Config{Shards: 64, Kinds: []node.Kind{old}}, node.Config{Release: "1.0.1", Kinds: []node.Kind{next}})

		const processes = 400

		through := c.Nodes()
		call := func(i int) {
			if _, err := node.Call[sum](c.ctx, through[i%2].Node, fmt.Sprintf("cart/%d", i%processes), add{By: 1}); err != nil {
				t.Errorf("cart/%d: %v", i%processes, err)
			}
		}

		for i := range processes {
			call(i)
		}

		stop := c.repeat(16, thinkTime, call)

		for range 2 {
			c.rollOut(c.Node(0), "1.0.1")

			if r := c.rollOut(c.Node(0), "1.0.0"); r.Phase != admin.Completed {
				t.Errorf("the way back is %s: %s", r.Phase, r.Message)
			}
		}

		stop()

		if store.delegated == 0 {
			t.Error("nothing was written during a session")
		}
	})
}
