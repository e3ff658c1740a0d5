package handoff

import (
	"context"
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/protocol"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/shardstate"
	"github.com/segue-cluster/segue/internal/shard/view"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
)

const testShards = 16

// testCluster is two nodes with real drivers, streams and ownership table. Both apply log entries immediately. Node A
// initially owns every shard.
type testCluster struct {
	t     *testing.T
	nodes [2]*testNode

	mu        sync.Mutex // guards the fields below, and the order of the log
	table     *ownership.Table
	tallies   map[segue.ShardID]protocol.Tally // of the Commits
	reasons   []string                         // of the Aborts
	mute      ownership.Type                   // if set, proposals of this type are never decided
	hidesOpen bool                             // the proposer of Open does not learn its outcome
	bake      bool                             // sessions leave a mirror behind
}

// testNode is one node of a cluster.
type testNode struct {
	*testHost

	x    int
	c    *testCluster
	ln   net.Listener
	dial dialer
	wrap func(net.Conn) net.Conn // if set, wraps the connections that the node dials
	stop context.CancelFunc
	gone bool // guarded by the cluster
	cut  bool // partitioned from Raft; guarded by the cluster
	done sync.WaitGroup
}

type dialer func(ctx context.Context, addr string) (net.Conn, error)

// network gives node x a listener and a way to dial the others.
type network func(x int) (net.Listener, dialer, error)

// loopback is a network over TCP, inMemory one for bubbles.
func loopback(int) (net.Listener, dialer, error) {
	ln, err := (&net.ListenConfig{}).Listen(context.Background(), "tcp", "127.0.0.1:0")

	return ln, func(ctx context.Context, addr string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "tcp", addr)
	}, err
}

func inMemory() network {
	n := memnet.New()

	return func(x int) (net.Listener, dialer, error) {
		host := n.Host(fmt.Sprintf("10.0.0.%d", x+1))
		ln, err := host.Listen(":7000")

		return ln, host.Dial, err
	}
}

// newTestCluster runs two nodes until the test ends.
func newTestCluster(t *testing.T, on network, configure func(x int, c *Config)) *testCluster {
	t.Helper()

	c := &testCluster{t: t, table: ownership.New(), tallies: map[segue.ShardID]protocol.Tally{}}
	c.table.Apply(1, ownership.Genesis{Cluster: "c", ID: ownership.ClusterID{1}, Generation: 1, Shards: testShards, Hash: 1, Expect: 2})

	for x := range 2 {
		c.table.Apply(uint64(x+2), ownership.Join{
			Node: nodeID(x), Start: uint64(x + 1), Name: fmt.Sprint(x), Release: "1", MaxLevel: ownership.MaxLevel, Hosting: true,
		})

		n := &testNode{x: x, c: c, testHost: newTestHost()}
		c.nodes[x] = n

		var err error
		n.ln, n.dial, err = on(x)
		if err != nil {
			t.Fatal(err)
		}
	}

	var all []segue.ShardID
	for i := range testShards {
		all = append(all, segue.ShardID(i))
	}

	c.table.Apply(4, ownership.Place{Shards: all, Node: nodeID(nodeA), Inc: peer(nodeA).Inc})

	for x, n := range c.nodes {
		cfg := Config{
			Self: peer(x), Shards: testShards, Host: n.testHost, Arbiter: n, Dial: n.dialPeer, Moment: testMoment,
		}
		if configure != nil {
			configure(x, &cfg)
		}

		d, err := NewDriver(cfg)
		if err != nil {
			t.Fatal(err)
		}

		n.driver = d
	}

	for _, n := range c.nodes {
		n.start()
		t.Cleanup(n.kill)
	}

	c.propose(ownership.Drain{}) // refused, but publishes the table to both nodes

	return c
}

func (n *testNode) start() {
	ctx, cancel := context.WithCancel(context.Background())
	n.stop = cancel

	n.follow()
	n.done.Go(func() { n.driver.Run(ctx) })
	n.done.Go(func() {
		for {
			conn, err := n.ln.Accept()
			if err != nil {
				return
			}

			n.done.Go(func() {
				stop := context.AfterFunc(ctx, func() { conn.Close() })
				defer stop()

				n.driver.Serve(ctx, conn, nodeID(1-n.x))
			})
		}
	})
}

func (n *testNode) view(shard segue.ShardID) view.View {
	s := shardstate.Of(n.c.table, shard)
	s.Bake = n.c.bake && !shardstate.Isolated(&s)

	return shardstate.ViewOf(&s, n.c.table.Index, peer(n.x))
}

// kill crashes a node: its connections break and it receives no more log entries.
func (n *testNode) kill() {
	n.c.mu.Lock()
	n.gone = true
	n.c.mu.Unlock()

	n.ln.Close()
	n.stop()

	n.mu.Lock()
	if n.stall != nil {
		close(n.stall)
		n.stall = nil
	}
	n.mu.Unlock()

	n.done.Wait()
	n.work.wait()
}

func (n *testNode) dialPeer(ctx context.Context, node segue.NodeID) (net.Conn, error) {
	for _, o := range n.c.nodes {
		if nodeID(o.x) == node {
			conn, err := n.dial(ctx, o.ln.Addr().String())
			if err != nil {
				return nil, err
			}

			if n.wrap != nil {
				conn = n.wrap(conn)
			}

			return conn, nil
		}
	}

	return nil, segue.ErrNotFound
}

// propose appends an entry, if its guards hold, and lets the nodes apply it.
func (c *testCluster) propose(cmd ownership.Command) (ownership.Result, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.mute != 0 && cmd.Type() == c.mute {
		return ownership.Result{}, segue.ErrNoLeader
	}

	res := c.table.Apply(c.table.Index+1, cmd)

	for _, n := range c.nodes {
		if !n.gone && !n.cut {
			n.follow()
		}
	}

	switch cmd := cmd.(type) {
	case ownership.Commit:
		for i, s := range cmd.Shards {
			if res.Verdicts[i].Refusal == ownership.Done {
				c.tallies[s.Shard] = protocol.Tally{Processes: s.Processes, Bytes: s.Bytes, Digest: s.Digest}
			}
		}
	case ownership.Abort:
		c.reasons = append(c.reasons, cmd.Reason)
	}

	if c.hidesOpen && cmd.Type() == ownership.TypeOpen {
		return res, segue.ErrOutcomeUnknown
	}

	return res, nil
}

// follow passes the table to the driver, in the same order as a real node.
func (n *testNode) follow() {
	t := n.c.table

	for i, q := range t.Quarantined {
		if id := segue.ShardID(len(t.Shards) + i); q.Process != "" {
			n.driver.Applied(id, n.view(id))
		}
	}

	for i := range t.Shards {
		n.driver.Applied(segue.ShardID(i), n.view(segue.ShardID(i)))
	}

	for i, q := range t.Quarantined {
		if id := segue.ShardID(len(t.Shards) + i); q.Process == "" {
			n.driver.Applied(id, n.view(id))
		}
	}

	n.driver.Advanced(t.Index)
}

// entry proposes a command for a node, provided that it is alive.
func (n *testNode) entry(cmd ownership.Command) ([]bool, error) {
	n.c.mu.Lock()
	gone, cut := n.gone, n.cut
	n.c.mu.Unlock()

	switch {
	case gone:
		return nil, segue.ErrStopping
	case cut:
		return nil, segue.ErrNoLeader
	}

	r, err := n.c.propose(cmd)
	if err != nil {
		return nil, err
	}

	var done []bool
	for _, v := range r.Verdicts {
		done = append(done, v.Refusal == ownership.Done)
	}

	return done, nil
}

// assign assigns every shard to a node. A negative index cancels the assignments.
func (c *testCluster) assign(x int) {
	var a ownership.Assign

	for i := range testShards {
		m := ownership.Move{Shard: segue.ShardID(i)}
		if x >= 0 {
			m.To = nodeID(x)
		}

		a.Moves = append(a.Moves, m)
	}

	c.propose(a)
}

// look reads the table.
func (c *testCluster) look(f func(t *ownership.Table)) {
	c.mu.Lock()
	defer c.mu.Unlock()

	f(c.table)
}

// owned counts the shards that a node owns without an open session.
func (c *testCluster) owned(x int) int {
	n := 0

	c.look(func(t *ownership.Table) {
		for i := range t.Shards {
			if t.Shards[i].Owner == nodeID(x) && t.Shards[i].Session.ID == 0 {
				n++
			}
		}
	})

	return n
}

// serves returns the node that serves a process, by the table.
func (c *testCluster) serves(addr segue.Address) int {
	x := nodeA

	c.look(func(t *ownership.Table) {
		s := t.Shards[segue.ShardOf(addr, testShards)]

		for _, q := range t.Quarantined {
			if q.Process == addr.String() {
				s = q.Shard
			}
		}

		if s.Owner == nodeID(nodeB) {
			x = nodeB
		}
	})

	return x
}

// await polls until ok or a timeout.
func (c *testCluster) await(what string, limit time.Duration, ok func() bool) {
	c.t.Helper()

	for deadline := time.Now().Add(limit); !ok(); {
		if time.Now().After(deadline) {
			c.t.Fatalf("%s: not within %s; aborts: %q", what, limit, c.reasons)
		}

		time.Sleep(5 * time.Millisecond)
	}
}
