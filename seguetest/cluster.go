package seguetest

import (
	"sync"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/memnet"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
)

const pollInterval = 100 * time.Millisecond

// All clusters share a cookie of zeros, so that a store accepts each of them as the successor of the last. Their simulated
// networks keep them apart.
const cookie = "sc1_aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaakunurri"

// coreHolder is embedded in [Cluster], so that Segue's own tests can call [testcluster.Volatile].
type coreHolder = testcluster.Holder

// A Cluster is a set of nodes that share a simulated network and clock.
type Cluster struct {
	networkHolder
	coreHolder

	tb    testing.TB
	core  *testcluster.Cluster
	nodes map[*testcluster.Node]*Node

	reported sync.Map // texts of the errors that have already failed the test, so that each is reported once
}

// New returns an empty cluster, whose nodes are stopped when the test ends. Errors from that
// shutdown are only logged; use [Cluster.Stop] to check them. New panics unless it is called
// inside [synctest.Test].
func New(tb testing.TB) *Cluster {
	tb.Helper()

	core := testcluster.New(tb, testcluster.Config{PollInterval: pollInterval, Cookie: cookie}).Protect()

	return &Cluster{
		networkHolder: memnet.Hold(core.Network()), coreHolder: testcluster.Hold(core),
		tb: tb, core: core, nodes: map[*testcluster.Node]*Node{},
	}
}

// Nodes returns the running nodes, oldest first.
func (c *Cluster) Nodes() []*Node {
	var nodes []*Node
	for _, n := range c.core.Nodes() {
		nodes = append(nodes, c.nodes[n])
	}

	return nodes
}

// Advance lets d of simulated time pass, and waits until all goroutines are blocked again.
func (c *Cluster) Advance(d time.Duration) { c.core.Advance(d) }

// Eventually advances time until check returns nil. After two simulated minutes it fails the
// test with the last error.
func (c *Cluster) Eventually(check func() error) {
	c.tb.Helper()
	c.core.Eventually(check)
}
