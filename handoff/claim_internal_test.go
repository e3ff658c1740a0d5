package handoff

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// docs/internals/handoff.md: if a source is partitioned from Raft before its Commit, and then dies or is suspended, the
// target has all state and does not wait for it.
func TestTargetCommits(t *testing.T) {
	for _, how := range []string{"the source dies", "the source is suspended"} {
		t.Run(how, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { targetCommits(t, how == "the source dies") })
		})
	}
}

func targetCommits(t *testing.T, dies bool) {
	t.Helper()

	c := newTestCluster(t, inMemory(), nil)
	c.propose(ownership.SetLevel{Level: ownership.LevelSuspend})

	procs, k := addresses(20), newClient(c, 1)
	c.populate(k, procs)

	source := c.nodes[nodeA]

	c.mu.Lock()
	c.mute = ownership.TypeCommit // until the source is cut off
	c.mu.Unlock()
	c.assign(nodeB)

	moving := map[segue.ShardID]bool{}

	c.await("a session has flipped everything", time.Minute, func() bool {
		clear(moving)

		for i := range segue.ShardID(testShards) {
			source.driver.Inspect(i, func(r *Replica) {
				if r.Role() == Committing {
					moving[i] = true
				}
			})
		}

		return len(moving) == min(source.driver.cfg.ShardsPerSession, testShards)
	})

	c.mu.Lock()
	source.cut, c.mute = true, 0
	c.mu.Unlock()

	if began := time.Now(); dies {
		source.kill()
		c.await("the target owns what it has", 2*time.Second, func() bool { return c.owned(nodeB) == len(moving) })
		t.Logf("after %v", time.Since(began))
	} else {
		<-time.After(10 * time.Second)

		if n := c.owned(nodeB); n > 0 {
			t.Errorf("the target took %d shards from a source that may serve", n)
		}

		c.propose(ownership.Suspend{Node: nodeID(nodeA), Inc: peer(nodeA).Inc})
		c.await("the target owns what it has", 2*time.Second, func() bool { return c.owned(nodeB) == len(moving) })
	}

	var moved []segue.Address

	processes := uint64(0)

	for _, addr := range procs {
		if moving[segue.ShardOf(addr, testShards)] {
			moved = append(moved, addr)

			if err := k.write(addr, 5*time.Second); err != nil {
				t.Error(err)
			}
		}
	}

	c.verify([]*client{k}, moved)
	c.look(func(*ownership.Table) {
		for _, t := range c.tallies {
			processes += t.Processes
		}
	})

	if int(processes) != len(moved) || len(moved) == 0 {
		t.Errorf("the Commits count %d processes, want %d", processes, len(moved))
	}
}
