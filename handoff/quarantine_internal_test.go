package handoff

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// isolated lists the quarantined processes of a cluster.
func (c *testCluster) isolated() []string {
	var list []string

	c.look(func(t *ownership.Table) {
		for _, q := range t.Quarantined {
			if q.Process != "" {
				list = append(list, q.Process)
			}
		}
	})

	return list
}

// docs/internals/handoff.md: a process that the target cannot take stays on its old owner while its shard moves. Its
// quarantine ends when the shard returns, or when the process can follow it.
func TestQuarantine(t *testing.T) {
	for _, undo := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			c := newTestCluster(t, inMemory(), nil)
			c.propose(ownership.SetLevel{Level: ownership.LevelQuarantine})

			procs := addresses(20)
			k := newClient(c, 1)
			c.populate(k, procs)

			odd := procs[3:5]
			for _, addr := range odd {
				c.nodes[nodeB].refuse[addr] = "odd"
			}

			traffic := func(what string, done func() bool) {
				t.Helper()
				c.await(what, 30*time.Second, func() bool {
					for _, addr := range procs {
						if err := k.write(addr, time.Second); err != nil {
							t.Fatal(err)
						}
					}

					return done()
				})
			}

			c.assign(nodeB)
			traffic("all shards are at B", func() bool { return c.owned(nodeB) == testShards })

			if got := c.isolated(); len(got) != len(odd) || c.serves(odd[0]) != nodeA || c.serves(odd[1]) != nodeA {
				t.Fatalf("quarantined = %q, want %v on A", got, odd)
			}

			want := nodeB

			if undo {
				want = nodeA
				c.assign(nodeA)
			} else {
				c.nodes[nodeB].mu.Lock()
				clear(c.nodes[nodeB].refuse)
				c.nodes[nodeB].mu.Unlock()

				for i := range odd {
					id := segue.ShardID(testShards + i)
					c.propose(ownership.Assign{Moves: []ownership.Move{{Shard: id, To: nodeID(nodeB)}}})
					c.propose(ownership.Unhold{Shards: []segue.ShardID{id}})
				}
			}

			traffic("all is together", func() bool { return c.owned(want) == testShards && len(c.isolated()) == 0 })

			if c.serves(odd[0]) != want {
				t.Errorf("%s is not on its shard's owner", odd[0])
			}

			c.verify([]*client{k}, procs)

			if len(c.reasons) > 0 {
				t.Errorf("sessions were aborted: %q", c.reasons)
			}
		})
	}
}

// A process beyond the quarantine limit holds its whole shard. The other shards move.
func TestQuarantineOverTheLimitHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, inMemory(), nil)
		c.propose(ownership.SetLevel{Level: ownership.LevelQuarantine})

		var procs []segue.Address

		const full segue.ShardID = 3

		for _, addr := range addresses(1000) {
			if segue.ShardOf(addr, testShards) == full && len(procs) <= ownership.MaxQuarantinedPerShard {
				procs = append(procs, addr)
				c.nodes[nodeB].refuse[addr] = "odd"
			}
		}

		k := newClient(c, 1)
		c.populate(k, procs)
		c.assign(nodeB)

		held := func() (held bool) {
			c.look(func(t *ownership.Table) { held = t.Shards[full].Hold.Reason != "" && t.Shards[full].Session.ID == 0 })

			return held
		}

		c.await("all but one shard move", 30*time.Second, func() bool { return c.owned(nodeB) == testShards-1 && held() })

		if got := c.isolated(); len(got) > 0 {
			t.Errorf("quarantined = %q, want them back in their shard", got)
		}

		for _, addr := range procs {
			if err := k.write(addr, time.Second); err != nil {
				t.Error(err)
			}
		}

		c.verify([]*client{k}, procs)
	})
}
