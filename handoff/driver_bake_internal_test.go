package handoff

import (
	"net"
	"sync"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/protocol"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// baked moves every shard to node B and leaves mirrors at node A.
func (c *testCluster) baked() {
	c.t.Helper()

	c.mu.Lock()
	c.bake = true
	c.mu.Unlock()

	c.assign(nodeB)
	c.await("all shards move", 60*time.Second, func() bool { return c.owned(nodeB) == testShards })
	c.await("the mirrors are in sync", time.Second, func() bool { return c.synced(nodeB) == testShards })

	c.mu.Lock()
	c.bake = false
	c.mu.Unlock()
}

// synced counts the shards of a node whose mirrors are in sync.
func (c *testCluster) synced(x int) int {
	n := 0

	for i := range testShards {
		c.nodes[x].driver.Inspect(segue.ShardID(i), func(r *Replica) {
			if r.InSync() {
				n++
			}
		})
	}

	return n
}

// mirrors counts the shards that have a mirror.
func (c *testCluster) mirrors() int {
	n := 0

	c.look(func(t *ownership.Table) {
		for i := range t.Shards {
			if t.Shards[i].Mirror.Session != 0 {
				n++
			}
		}
	})

	return n
}

// load writes to processes until stop is called, which returns the clients.
func (c *testCluster) load(procs []segue.Address) (stop func() []*client) {
	var (
		clients []*client
		group   sync.WaitGroup
		end     = make(chan struct{})
	)

	for i := range 4 {
		k := newClient(c, byte(i+10))
		clients = append(clients, k)

		group.Go(func() {
			for j := i; ; j += 7 {
				select {
				case <-end:
					return
				case <-time.After(time.Millisecond):
				}

				if err := k.write(procs[j%len(procs)], 20*time.Second); err != nil {
					c.t.Error(err)

					return
				}
			}
		})
	}

	return func() []*client {
		close(end)
		group.Wait()

		return clients
	}
}

// docs/internals/mirrors.md: a rollback during a bake swaps roles. It transfers no state, loses nothing and keeps
// no caller waiting.
func TestUndoInTheBakeMovesNoState(t *testing.T) {
	in(t, nil, func(c *testCluster) {
		old := addresses(60)
		k := newClient(c, 1)
		c.populate(k, old)

		all := append(addresses(80), old...) // some are created during the bake
		stop := c.load(all[:80])

		c.baked()
		time.Sleep(time.Second)
		clear(c.tallies)
		c.assign(nodeA)
		c.await("all shards are back", 20*time.Second, func() bool { return c.owned(nodeA) == testShards })

		clients := append(stop(), k)
		c.verify(clients, all[:80])

		var back protocol.Tally
		for _, tally := range c.tallies {
			back.Processes += tally.Processes
			back.Bytes += tally.Bytes
		}

		if back.Processes != 80 || back.Bytes != 0 {
			t.Errorf("%d processes and %d bytes moved back, want 80 and 0", back.Processes, back.Bytes)
		}

		if len(c.reasons) > 0 {
			t.Errorf("aborts: %q", c.reasons)
		}
	})
}

// No state is lost if an owner dies while its mirror is in sync, both in a bake and after a pairing during which
// processes were written and created.
func TestMirrorTakesOver(t *testing.T) {
	for name, owner := range map[string]int{"in a bake": nodeB, "after a pairing": nodeA} {
		t.Run(name, func(t *testing.T) {
			in(t, nil, func(c *testCluster) {
				old, all := addresses(60), addresses(80)
				k := newClient(c, 1)
				c.populate(k, old)

				stop := c.load(all)

				if owner == nodeB {
					c.baked()
				} else {
					c.mirrored()
				}

				time.Sleep(time.Second)
				c.succeed(owner)
				time.Sleep(time.Second)
				c.verify(append(stop(), k), all)

				c.look(func(table *ownership.Table) {
					if len(table.Losses) > 0 {
						t.Errorf("losses: %+v", table.Losses)
					}
				})
			})
		})
	}
}

// mirrored gives every shard of node A a mirror at node B.
func (c *testCluster) mirrored() {
	c.t.Helper()

	var a ownership.AssignMirror
	for i := range testShards {
		a.Moves = append(a.Moves, ownership.Move{Shard: segue.ShardID(i), To: nodeID(nodeB)})
	}

	c.propose(ownership.SetLevel{Level: ownership.LevelMirrors})
	c.propose(a)
	c.await("the mirrors are in sync", 20*time.Second, func() bool { return c.synced(nodeA) == testShards })
}

// succeed kills an owner and fails its shards over to the other node.
func (c *testCluster) succeed(owner int) {
	c.nodes[owner].kill()
	c.propose(ownership.Fence{Node: nodeID(owner), Inc: peer(owner).Inc, Reason: "dead"})

	for i := range testShards {
		var s ownership.Shard

		c.look(func(table *ownership.Table) { s = table.Shards[i] })
		c.propose(ownership.Recover{
			Shard: ownership.ShardEpoch{Shard: segue.ShardID(i), Epoch: s.Epoch}, To: nodeID(1 - owner), ToInc: peer(1 - owner).Inc, Known: 100,
		})
	}
}

// A mirror is rebuilt if its stream breaks, during or after the pairing.
func TestMirrorIsMadeAgain(t *testing.T) {
	in(t, nil, func(c *testCluster) {
		var (
			mu    sync.Mutex
			conns []net.Conn
		)

		c.nodes[nodeA].wrap = func(conn net.Conn) net.Conn {
			mu.Lock()
			defer mu.Unlock()

			conns = append(conns, conn)

			return conn
		}

		procs := addresses(60)
		k := newClient(c, 1)
		c.populate(k, procs)

		stop := c.load(procs)

		c.mirrored()

		for range 20 {
			mu.Lock()
			for _, conn := range conns {
				conn.Close()
			}
			mu.Unlock()

			time.Sleep(3 * time.Millisecond)
		}

		c.await("the mirrors are in sync again", 20*time.Second, func() bool { return c.synced(nodeA) == testShards })
		time.Sleep(time.Second)
		c.succeed(nodeA)
		time.Sleep(time.Second)
		c.verify(append(stop(), k), procs)

		c.look(func(table *ownership.Table) {
			if len(table.Losses) > 0 {
				t.Errorf("losses: %+v", table.Losses)
			}
		})
	})
}

// tar is a connection whose reads can be blocked.
type tar struct {
	net.Conn

	gate *gate
}

// gate blocks the reads of a [tar] while it is shut.
type gate struct {
	mu   sync.Mutex
	shut chan struct{} // closed when reads may continue
}

func (c tar) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)

	c.gate.mu.Lock()
	shut := c.gate.shut
	c.gate.mu.Unlock()

	if shut != nil {
		<-shut
	}

	return n, err
}

// docs/internals/failures.md: a mirror that hangs or dies delays writes once, and is then dropped.
func TestLateMirrorCostsOnce(t *testing.T) {
	for _, tt := range []struct {
		name   string
		hangs  bool
		mirror int
	}{
		{"dies", false, nodeA}, {"hangs", true, nodeA}, {"dies after a pairing", false, nodeB}, {"hangs after a pairing", true, nodeB},
	} {
		t.Run(tt.name, func(t *testing.T) {
			in(t, func(_ int, c *Config) { c.Silence = time.Minute }, func(c *testCluster) {
				g, most := &gate{}, 20*time.Millisecond
				c.nodes[nodeA].wrap = func(conn net.Conn) net.Conn { return tar{conn, g} }

				procs := addresses(60)
				k := newClient(c, 1)
				c.populate(k, procs)

				if tt.mirror == nodeA {
					c.baked()
				} else {
					c.mirrored()
				}

				if !tt.hangs {
					c.nodes[tt.mirror].kill()
				} else {
					most += time.Second

					g.mu.Lock()
					g.shut = make(chan struct{})
					g.mu.Unlock()

					defer close(g.shut)
				}

				began := time.Now()

				for _, addr := range procs {
					if err := k.write(addr, 20*time.Second); err != nil {
						t.Error(err)
					}
				}

				if took := time.Since(began); took > most {
					t.Errorf("%d writes took %s, want at most %s", len(procs), took, most)
				}

				c.await("the mirrors end", time.Second, func() bool { return c.mirrors() == 0 })
				c.verify([]*client{k}, procs)
			})
		})
	}
}
