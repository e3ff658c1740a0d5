package handoff

import (
	"maps"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/protocol"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// Under load, over TCP: everything moves, every request is run once, and the
// ledger counts the same processes, bytes and digests at both ends.
func TestSessionsUnderLoad(t *testing.T) {
	c := newTestCluster(t, loopback, nil)
	procs := addresses(200)
	first := newClient(c, 99)
	c.populate(first, procs)

	clients := []*client{first}
	stop := make(chan struct{})

	var load sync.WaitGroup

	for i := range 8 {
		k := newClient(c, byte(i+1))
		clients = append(clients, k)

		load.Go(func() {
			for j := i; ; j += 7 {
				select {
				case <-stop:
					return
				default:
				}

				if err := k.write(procs[j%len(procs)], 20*time.Second); err != nil {
					t.Error(err)

					return
				}
			}
		})
	}

	c.assign(nodeB)
	c.await("all shards move", 60*time.Second, func() bool { return c.owned(nodeB) == testShards })
	close(stop)
	load.Wait()
	c.verify(clients, procs)

	var moved uint64
	for _, tally := range c.tallies {
		moved += tally.Processes
	}

	if moved != uint64(len(procs)) {
		t.Errorf("the ledger has %d processes, want %d", moved, len(procs))
	}

	b := c.nodes[nodeB]
	if !maps.Equal(b.arrived, c.tallies) {
		t.Errorf("the target counted\n%v\nthe source\n%v", b.arrived, c.tallies)
	}
}

// in runs a test in a synctest bubble, where time advances when all goroutines are blocked.
func in(t *testing.T, configure func(x int, c *Config), f func(c *testCluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { f(newTestCluster(t, inMemory(), configure)) })
}

// An abort between cutovers takes all processes back, and no caller notices.
func TestAbortTakesEverythingBack(t *testing.T) {
	in(t, nil, func(c *testCluster) {
		procs := addresses(40)
		k := newClient(c, 1)
		c.populate(k, procs)

		stall := make(chan struct{})
		b := c.nodes[nodeB]
		b.stall = stall

		c.assign(nodeB)
		c.await("flips begin", 5*time.Second, func() bool { return inMode(c, nodeA, protocol.Delegated) > 0 })

		answers := make(chan error, 1)

		go func() { // requests that wait at the target are answered by the source
			var err error
			for _, addr := range procs {
				if e := k.write(addr, 20*time.Second); e != nil {
					err = e
				}
			}

			answers <- err
		}()

		c.assign(nodeA)
		c.await("everything is back", 5*time.Second, func() bool { return c.owned(nodeA) == testShards })

		if err := <-answers; err != nil {
			t.Error(err)
		}

		b.mu.Lock()
		b.stall = nil
		b.mu.Unlock()
		close(stall)

		if n := inMode(c, nodeA, Local); n != len(procs) {
			t.Errorf("%d processes are local at the source, want %d", n, len(procs))
		}

		if n := inMode(c, nodeB, Exec) + inMode(c, nodeB, Local); n != 0 {
			t.Errorf("the target holds %d processes after the abort", n)
		}

		c.verify([]*client{k}, procs)
	})
}

// A process that the target cannot activate holds its shard, and the hold names it. It stays available, and the other
// shards move.
func TestNackHoldsItsShardBack(t *testing.T) {
	in(t, nil, func(c *testCluster) {
		procs := addresses(40)
		k := newClient(c, 1)
		c.populate(k, procs)

		bad := procs[17]
		c.nodes[nodeB].refuse[bad] = "a rename without a way back"
		c.assign(nodeB)
		c.await("the others move", 10*time.Second, func() bool { return c.owned(nodeB) == testShards-1 && c.owned(nodeA) == 1 })

		for _, addr := range procs {
			if err := k.write(addr, 5*time.Second); err != nil {
				t.Error(err)
			}
		}

		c.look(func(table *ownership.Table) {
			s := table.Shards[segue.ShardOf(bad, testShards)]
			if s.Owner != nodeID(nodeA) || s.Hold.Process != bad.String() || s.Hold.Reason != "a rename without a way back" {
				t.Errorf("the shard of %s is at %s, held for %+v", bad, s.Owner, s.Hold)
			}
		})

		time.Sleep(5 * time.Minute) // held shards are not tried again

		if n := c.owned(nodeB); n != testShards-1 {
			t.Errorf("the target owns %d shards, want %d", n, testShards-1)
		}

		c.verify([]*client{k}, procs)
	})
}

// If the source dies during a session, the target serves the processes that it has, and reports the rest as lost.
func TestSourceDies(t *testing.T) {
	in(t, nil, func(c *testCluster) {
		procs := addresses(60)
		k := newClient(c, 1)
		c.populate(k, procs)

		b := c.nodes[nodeB]
		b.stall = make(chan struct{})

		c.assign(nodeB)
		c.await("flips begin", 5*time.Second, func() bool { return inMode(c, nodeA, protocol.Delegated) > 0 })
		c.nodes[nodeA].kill()

		b.mu.Lock()
		close(b.stall)
		b.stall = nil
		b.mu.Unlock()

		c.propose(ownership.Fence{Node: nodeID(nodeA), Inc: peer(nodeA).Inc, Reason: "dead"})

		recovered := 0

		for i := range testShards {
			var s ownership.Shard

			c.look(func(table *ownership.Table) { s = table.Shards[i] })

			if s.Session.ID == 0 {
				continue // the shard's session had not begun
			}

			recovered++

			c.propose(ownership.Recover{
				Shard: ownership.ShardEpoch{Shard: segue.ShardID(i), Epoch: s.Epoch}, To: nodeID(nodeB), ToInc: peer(nodeB).Inc, Known: 100,
			})
		}

		if recovered == 0 {
			t.Fatal("no session was open")
		}

		synctest.Wait()
		time.Sleep(time.Second)

		lost := map[string]bool{}

		c.look(func(table *ownership.Table) {
			for _, l := range table.Losses {
				for _, n := range l.Names {
					lost[n] = true
				}

				if int(l.Count) != len(l.Names) {
					t.Errorf("a loss of %d has %d names", l.Count, len(l.Names))
				}
			}
		})

		here := 0

		for _, addr := range procs {
			var s ownership.Shard

			c.look(func(table *ownership.Table) { s = table.Shards[segue.ShardOf(addr, testShards)] })

			if s.Owner != nodeID(nodeB) {
				continue
			}

			if has := b.state(addr) != nil; has == lost[addr.String()] {
				t.Errorf("%s: at the new owner %v, reported as lost %v", addr, has, lost[addr.String()])
			} else if has {
				here++
			}
		}

		if here == 0 || len(lost) == 0 {
			t.Errorf("%d processes survived and %d were lost, want some of each", here, len(lost))
		}
	})
}

// inMode counts the processes of a node in a mode.
func inMode(c *testCluster, x int, mode Mode) int {
	n := 0

	for i := range testShards {
		c.nodes[x].driver.Inspect(segue.ShardID(i), func(r *Replica) {
			r.Each(func(_ segue.Address, m Mode, _ uint64) {
				if m == mode {
					n++
				}
			})
		})
	}

	return n
}
