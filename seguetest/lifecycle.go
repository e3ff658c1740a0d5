package seguetest

import "github.com/segue-cluster/segue/node"

// Start is [Cluster.Launch] followed by [Cluster.WaitReady].
func (c *Cluster) Start(cfg node.Config) *Node {
	c.tb.Helper()

	n := c.Launch(cfg)
	c.WaitReady(n)

	return n
}

// Launch starts a node without waiting for it. Use it for nodes that form a cluster together
// (Config.Expect), or that should not become ready.
//
// Config.Name identifies a simulated machine: to restart a node, reuse its Name, and its DataDir if it had one.
// Launch overrides the network, the addresses and TLS. State is protected as in production, except that nothing is synced
// to disk. These fields have test defaults:
//
//   - DataDir is a temporary directory for each Name, unless Volatile is set.
//   - Rollouts wait for [Cluster.Rollout] and have no default gates, unless AutoRollout is set.
//   - App is "test", Release is "1.0.0", and Name is "node1", "node2" and so on.
//   - Join lists the running nodes.
//   - Shards is 8, and DrainTimeout is 30 seconds or twice HandoffTimeout, whichever is longer.
//   - Logger writes to the test's output and to [Node.Logs].
//   - Clock, CookieFile and AdminToken are provided.
func (c *Cluster) Launch(cfg node.Config) *Node {
	c.tb.Helper()

	n, err := c.TryLaunch(cfg)
	if err != nil {
		c.tb.Fatalf("seguetest: %v", err)
	}

	return n
}

// TryLaunch is [Cluster.Launch] for a node that may refuse its settings or its data directory.
func (c *Cluster) TryLaunch(cfg node.Config) (*Node, error) {
	cfg.Kinds = c.checkingQueries(cfg.Kinds)
	cfg.NoAutoRollout = true // AutoRollout overrides it

	if !cfg.AutoRollout && cfg.Rollout.Gates == nil {
		cfg.Rollout.Gates = []string{}
	}

	core, err := c.core.TryLaunch(cfg)
	if err != nil {
		return nil, err
	}

	c.nodes[core] = &Node{Node: core.Node, core: core}

	return c.nodes[core], nil
}

// Dir returns the real directory that a node with the given Config.DataDir uses. It changes with each
// [Cluster.Kill], which makes a copy for the next node.
func (c *Cluster) Dir(dataDir string) string { return c.core.Dir(dataDir) }

// WaitReady waits until the nodes pass their readiness probes.
func (c *Cluster) WaitReady(nodes ...*Node) {
	c.tb.Helper()
	c.core.WaitReady(cores(nodes)...)
}

// Stop terminates the nodes simultaneously and waits until they have drained and exited. It
// returns the joined results of [node.Node.Run].
func (c *Cluster) Stop(nodes ...*Node) error { return c.core.Stop(cores(nodes)...) }

// Kill simulates SIGKILL: the nodes' connections are reset and no state is handed off. A node
// that is later started with the same DataDir runs on a copy taken at this moment.
//
// Goroutines cannot be killed, so a killed node shuts down in isolation. Do not call it; its
// handlers and timers may still run until its lease expires.
func (c *Cluster) Kill(nodes ...*Node) {
	c.tb.Helper()
	c.core.Kill(cores(nodes)...)
}
