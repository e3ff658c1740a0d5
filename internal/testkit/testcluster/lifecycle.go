package testcluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/node"
)

// AdminToken is the default Config.AdminToken of simulated nodes.
const AdminToken = "seguetest"

const (
	defaultShards       = 8 // the number of shards in a simulated cluster
	defaultDrainTimeout = 30 * time.Second
	anyLoopbackPort     = "127.0.0.1:0"
)

// Start is [Cluster.Launch] followed by [Cluster.WaitReady].
func (c *Cluster) Start(cfg node.Config) *Node {
	c.tb.Helper()

	n := c.Launch(cfg)
	c.WaitReady(n)

	return n
}

// Launch starts a node without waiting for it. Unset fields of cfg get the defaults of [Cluster.withDefaults] and,
// in a simulated cluster, of [onSimulatedMachine]. On real loopback sockets, each empty address gets a free port.
func (c *Cluster) Launch(cfg node.Config) *Node {
	c.tb.Helper()

	return c.LaunchWith(cfg, NodeOptions{})
}

// LaunchWith is [Cluster.Launch] with options. The default Host is the machine named cfg.Name.
func (c *Cluster) LaunchWith(cfg node.Config, o NodeOptions) *Node {
	c.tb.Helper()

	n, err := c.launch(cfg, o)
	if err != nil {
		c.tb.Fatalf("seguetest: %v", err)
	}

	return n
}

// TryLaunch is [Cluster.Launch] for a node that may refuse its settings or its data directory.
func (c *Cluster) TryLaunch(cfg node.Config) (*Node, error) { return c.launch(cfg, NodeOptions{}) }

func (c *Cluster) launch(cfg node.Config, o NodeOptions) (*Node, error) {
	cfg = c.withDefaults(cfg)
	dataDir := cfg.DataDir

	if c.simulated() {
		if o.Host == nil {
			o.Host = c.Host(cfg.Name)
		}

		cfg = onSimulatedMachine(cfg, o.Host.IP())
		cfg.DataDir = c.Dir(dataDir)
	} else {
		for _, addr := range []*string{&cfg.Bind, &cfg.Data, &cfg.Admin, &cfg.Ops, &cfg.Gateway} {
			*addr = cmp.Or(*addr, anyLoopbackPort)
		}
	}

	if o.Output == nil {
		o.Output = c.tb.Output()
	}

	n, err := StartNode(context.WithoutCancel(c.tb.Context()), cfg, o)
	if err != nil {
		return nil, err
	}

	n.dataDir = dataDir
	c.nodes = append(c.nodes, n)

	return n, nil
}

func (c *Cluster) withDefaults(cfg node.Config) node.Config {
	cfg.App = cmp.Or(cfg.App, "test")
	cfg.Release = cmp.Or(cfg.Release, "1.0.0")
	cfg.Name = cmp.Or(cfg.Name, fmt.Sprint("node", len(c.nodes)+1))
	cfg.DrainTimeout = cmp.Or(cfg.DrainTimeout, max(defaultDrainTimeout, 2*cfg.HandoffTimeout))

	cfg.Volatile = cfg.Volatile || c.homes == nil
	if !cfg.Volatile && cfg.DataDir == "" {
		if c.homes[cfg.Name] == "" {
			c.homes[cfg.Name] = c.tb.TempDir()
		}

		cfg.DataDir = c.homes[cfg.Name]
	}

	if cfg.Cookie == "" {
		cfg.CookieFile = cmp.Or(cfg.CookieFile, c.cookie)
	}

	if cfg.Join == nil {
		for _, n := range c.Nodes() {
			cfg.Join = append(cfg.Join, n.Addr())
		}
	}

	return cfg
}

func onSimulatedMachine(cfg node.Config, ip string) node.Config {
	cfg.Bind = ip + gossipPort
	cfg.Data = ip + dataPort
	cfg.Admin = ip + adminPort
	cfg.Ops = ip + opsPort
	cfg.Gateway = ip + gatewayPort
	cfg.GatewayNoToken = cfg.GatewayToken == ""
	cfg.Advertise, cfg.TLS = "", nil
	cfg.Shards = cmp.Or(cfg.Shards, defaultShards)
	cfg.AdminToken = cmp.Or(cfg.AdminToken, AdminToken)

	if cfg.Clock == nil {
		cfg.Clock = func() int64 { return time.Now().UnixNano() }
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

// WaitExit waits until a node exits by itself, and returns the result of [node.Node.Run].
func (c *Cluster) WaitExit(n *Node) error {
	c.tb.Helper()
	c.Await(n.Name().String()+" has exited", n.Returned)

	return n.err
}

// Stop terminates the nodes simultaneously and waits until they have exited. It returns the
// joined results of [node.Node.Run].
func (*Cluster) Stop(nodes ...*Node) error {
	for _, n := range nodes {
		n.Terminate()
	}

	var errs []error

	for _, n := range nodes {
		if err := n.Wait(); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", n.Name(), err))
		}
	}

	return errors.Join(errs...)
}

// MustStop is [Cluster.Stop] for nodes that must exit without an error.
func (c *Cluster) MustStop(nodes ...*Node) {
	c.tb.Helper()

	if err := c.Stop(nodes...); err != nil {
		c.tb.Fatalf("seguetest: stop: %v", err)
	}
}

// Kill simulates SIGKILL. A node that is later started with the same DataDir runs on a copy
// taken at this moment.
func (c *Cluster) Kill(nodes ...*Node) {
	c.tb.Helper()
	synctest.Wait() // wait until no node is in the middle of writing to its data directory

	nodes = slices.DeleteFunc(slices.Clone(nodes), (*Node).exited)

	for _, n := range nodes {
		n.link.down.Store(true) // before any Crash, so that no killed node can redial after a connection reset

		if n.dataDir != "" {
			image := c.tb.TempDir()
			if err := os.CopyFS(image, os.DirFS(c.Dir(n.dataDir))); err != nil {
				c.tb.Fatalf("seguetest: copy the data directory of %s: %v", n.Name(), err)
			}

			c.disks[n.dataDir] = image
		}
	}

	for _, n := range nodes {
		n.Crash()
		n.Terminate()
	}
}
