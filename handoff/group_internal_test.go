package handoff

import (
	"maps"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
)

// delayedConn takes a millisecond to deliver what it reads.
type delayedConn struct{ net.Conn }

func (c delayedConn) Read(b []byte) (int, error) {
	defer time.Sleep(time.Millisecond)

	return c.Conn.Read(b)
}

func TestOnlyMirroredShardsAreProposedInGroups(t *testing.T) {
	var mu sync.Mutex

	proposed := map[int64]int{} // shards, by simulated time

	configure := func(_ int, cfg *Config) {
		cfg.Window = leastWindow
		cfg.Trace.Role = func(_ segue.ShardID, _, to Role) {
			mu.Lock()
			defer mu.Unlock()

			if to == Committing {
				proposed[time.Now().UnixNano()]++
			}
		}
	}
	largestGroup := func() int {
		mu.Lock()
		defer mu.Unlock()
		defer clear(proposed)

		return slices.Max(slices.Collect(maps.Values(proposed)))
	}

	in(t, configure, func(c *testCluster) {
		c.nodes[nodeA].wrap = func(conn net.Conn) net.Conn { return delayedConn{conn} }

		k, all := newClient(c, 1), addresses(40*testShards)
		c.populate(k, all)
		c.mirrored()

		if n := largestGroup(); n >= testShards/2 {
			t.Errorf("%d shards waited for each other to get their first mirror", n)
		}

		c.assign(nodeB)
		c.await("all shards have moved", 20*time.Second, func() bool { return c.owned(nodeB) == testShards })
		c.verify([]*client{k}, all)

		if n := largestGroup(); n < testShards/2 {
			t.Errorf("at most %d of %d mirrored shards were proposed together", n, testShards)
		}
	})
}
