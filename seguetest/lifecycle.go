package seguetest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

const (
	defaultShards       = 8
	defaultDrainTimeout = 30 * time.Second
)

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
// Config.Name identifies a simulated machine: to restart a node, reuse its Name and DataDir.
// Launch overrides the network, the addresses and TLS. These fields have test defaults:
//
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
	cfg = c.withDefaults(cfg)
	n := &Node{link: &link{host: c.host(cfg.Name)}, dataDir: cfg.DataDir, done: make(chan struct{})}

	ip := n.link.host.IP()
	cfg.Bind, cfg.Data, cfg.Admin, cfg.Ops, cfg.Gateway = ip+gossipPort, ip+dataPort, ip+adminPort, ip+opsPort, ip+gatewayPort
	cfg.Network, cfg.Advertise, cfg.TLS, cfg.DataDir = n.link, "", nil, c.Dir(cfg.DataDir)

	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.NewTextHandler(io.MultiWriter(&n.logs, c.tb.Output()), nil)).With("machine", cfg.Name)
	}

	var err error
	if n.client, err = admin.NewClient(admin.ClientConfig{Addr: cfg.Admin, Token: cfg.AdminToken, Dial: n.dial}); err == nil {
		n.Node, err = node.New(cfg)
	}

	if err != nil {
		return nil, fmt.Errorf("start %s: %w", cfg.Name, err)
	}

	ctx, cancel := context.WithCancel(context.WithoutCancel(c.tb.Context()))
	n.cancel = cancel
	c.nodes = append(c.nodes, n)

	go func() {
		defer close(n.done)
		defer cancel()

		n.err = n.Run(ctx)
	}()

	return n, nil
}

func (c *Cluster) withDefaults(cfg node.Config) node.Config {
	cfg.App = cmp.Or(cfg.App, "test")
	cfg.Release = cmp.Or(cfg.Release, "1.0.0")
	cfg.Name = cmp.Or(cfg.Name, fmt.Sprint("node", len(c.nodes)+1))
	cfg.Shards = cmp.Or(cfg.Shards, defaultShards)
	cfg.DrainTimeout = cmp.Or(cfg.DrainTimeout, max(defaultDrainTimeout, 2*cfg.HandoffTimeout))
	cfg.CookieFile = cmp.Or(cfg.CookieFile, c.cookie)
	cfg.AdminToken = cmp.Or(cfg.AdminToken, "seguetest")

	if cfg.Clock == nil {
		cfg.Clock = func() int64 { return time.Now().UnixNano() }
	}

	if cfg.Join == nil {
		for _, n := range c.Nodes() {
			cfg.Join = append(cfg.Join, n.Addr())
		}
	}

	return cfg
}

// Dir returns the directory that currently backs a Config.DataDir. It changes with each
// [Cluster.Kill].
func (c *Cluster) Dir(dataDir string) string { return cmp.Or(c.disks[dataDir], dataDir) }

// WaitReady waits until the nodes pass their readiness probes.
func (c *Cluster) WaitReady(nodes ...*Node) {
	c.tb.Helper()

	for _, n := range nodes {
		c.Eventually(func() error {
			c.tb.Helper()

			if n.exited() {
				c.tb.Fatalf("seguetest: %s exited before it was ready: %v", n.Name(), c.Stop(n))
			}

			return n.Ready(c.tb.Context())
		})
	}
}

// Stop terminates the nodes simultaneously and waits until they have drained and exited. It
// returns the joined results of [node.Node.Run].
func (*Cluster) Stop(nodes ...*Node) error {
	for _, n := range nodes {
		n.Terminate()
	}

	var errs []error

	for _, n := range nodes {
		if <-n.done; n.err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", n.Name(), n.err))
		}
	}

	return errors.Join(errs...)
}

// Kill simulates SIGKILL: the nodes' connections are reset and no state is handed off. A node
// that is later started with the same DataDir runs on a copy taken at this moment.
//
// Goroutines cannot be killed, so a killed node shuts down in isolation. Do not call it; its
// handlers and timers may still run until its lease expires.
func (c *Cluster) Kill(nodes ...*Node) {
	c.tb.Helper()
	synctest.Wait() // no write to a data directory is in progress

	nodes = slices.DeleteFunc(slices.Clone(nodes), (*Node).exited)

	for _, n := range nodes {
		n.link.down.Store(true)

		if n.dataDir != "" {
			image := c.tb.TempDir()
			if err := os.CopyFS(image, os.DirFS(c.Dir(n.dataDir))); err != nil {
				c.tb.Fatalf("seguetest: copy the data directory of %s: %v", n.Name(), err)
			}

			c.disks[n.dataDir] = image
		}
	}

	for _, n := range nodes {
		n.link.host.Crash()
		n.Terminate()
	}
}
