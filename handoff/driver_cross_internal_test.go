package handoff

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// Two nodes exchange their shards under load, over connections that break. Each is a source and a target at once.
func TestSessionsInBothDirections(t *testing.T) {
	in(t, nil, func(c *testCluster) {
		procs := addresses(80)
		k := newClient(c, 1)
		c.populate(k, procs)

		half := func(low, high int) {
			var a ownership.Assign

			for i := range testShards {
				to := low
				if i >= testShards/2 {
					to = high
				}

				a.Moves = append(a.Moves, ownership.Move{Shard: segue.ShardID(i), To: nodeID(to)})
			}

			c.propose(a)
			c.await("each has its half", time.Minute, func() bool {
				there := 0

				c.look(func(table *ownership.Table) {
					for i, m := range a.Moves {
						if s := &table.Shards[i]; s.Owner == m.To && s.Session.ID == 0 {
							there++
						}
					}
				})

				return there == testShards
			})
		}

		half(nodeA, nodeB)

		f := &fraying{r: rand.New(rand.NewPCG(1, 0)), most: 6000}

		for _, n := range c.nodes {
			n.wrap = f.wrap
		}

		stop := c.load(procs)

		for range 3 {
			half(nodeB, nodeA)
			half(nodeA, nodeB)
		}

		c.verify(append(stop(), k), procs)

		if len(c.reasons) > 0 || f.broken < 10 {
			t.Errorf("%d connections broke; aborts: %q", f.broken, c.reasons)
		}
	})
}
