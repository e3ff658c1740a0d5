// Package canary runs the test service in real processes on loopback, for tests of gates and of the
// dashboard.
package canary

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
)

// Patience limits every wait.
const Patience = 90 * time.Second

// T is the part of a test that the package needs.
type T interface {
	Context() context.Context
	TempDir() string
	Cleanup(f func())
	Failed() bool
	Logf(format string, args ...any)
	Fatal(args ...any)
}

// A Cluster is a set of nodes with one cookie. All its files are in Dir.
type Cluster struct {
	Dir     string
	Token   string // for the admin API; set it before the first Start
	Program string // name of the binary in Dir that the next Start runs; default "service"
	Nodes   []*Node

	t     T
	fleet *fleet.Fleet
}

// A Node is one process of the service.
type Node struct {
	*Process

	Name    string // such as bank_1.0.0@node-1
	Addrs   admin.Addrs
	Admin   *admin.Client
	DataDir string
}

// A Process runs until the end of the test.
type Process struct {
	Log string // file with its output

	process *fleet.Process
}

// New builds the service and the CLI, as Dir/service and Dir/segue, and writes Dir/cookie.
func New(t T) *Cluster {
	const tailLines = 30

	c := &Cluster{Dir: t.TempDir(), Program: "service", t: t}

	root, err := fleet.Root(t.Context())
	c.must(err)
	_, err = fleet.Output(t.Context(), fleet.Build(root, c.Dir, "./test/canary/service", "./cmd/segue"))
	c.must(err)
	c.fleet, err = fleet.New(c.Dir)
	c.must(err)

	c.fleet.Volatile = true

	t.Cleanup(func() {
		c.fleet.Close()

		if t.Failed() {
			t.Logf("%s", c.fleet.Tails(tailLines))
		}
	})

	return c
}

func (c *Cluster) must(err error) {
	if err != nil {
		c.t.Fatal(err)
	}
}

// Run starts a program with additional environment variables. Its output goes to Dir/NAME.log.
func (c *Cluster) Run(name string, env []string, argv ...string) *Process {
	p, err := c.fleet.Start(name, c.command(env, argv...))
	c.must(err)

	return &Process{p.LogFile, p}
}

func (c *Cluster) command(env []string, argv ...string) fleet.Command {
	return fleet.Command{Args: argv, Dir: c.Dir, Env: append([]string{"TMPDIR=" + c.Dir}, env...), CleanEnv: true}
}

// Kill sends SIGKILL and waits for the process to exit.
func (p *Process) Kill() { p.process.Kill() }

// Start runs a volatile node and waits until it has joined and the shards are placed. The first node forms
// the cluster and generates the traffic. Settings are environment variables, such as
// FAIL_PERCENT=5 or SEGUE_ZONE=a.
func (c *Cluster) Start(release string, settings ...string) *Node {
	c.fleet.Token = c.Token

	node, err := c.fleet.NewNode(fmt.Sprint("node-", len(c.Nodes)+1))
	c.must(err)
	c.t.Cleanup(node.Admin.Close)

	role := "TRAFFIC=1"
	if len(c.Nodes) > 0 {
		role = "SEGUE_JOIN=" + c.Nodes[0].Addrs.Gossip
	}

	if c.Token != "" {
		settings = append(settings, "SEGUE_ADMIN_TOKEN="+c.Token)
	}

	c.must(node.Start(c.command(append(settings, role, "RELEASE="+release),
		filepath.Join(c.Dir, c.Program), "--cluster", "bank", "--name", node.Name, "--shards", "96")))

	n := &Node{&Process{node.LogFile, node.Process}, "bank_" + release + "@" + node.Name, node.Addrs, node.Admin, node.DataDir}
	c.Nodes = append(c.Nodes, n)
	c.Eventually(func() error { return n.joined(c.t.Context()) })

	return n
}

func (n *Node) joined(ctx context.Context) error {
	members, err := n.Admin.Members(ctx)
	if err != nil {
		return err
	}

	// Wait until the shards have owners. If a node of the next release joined earlier, it could receive them
	// directly, and the test would have nothing to roll out.
	if !slices.ContainsFunc(members, func(m admin.Member) bool { return m.Shards > 0 }) {
		return fmt.Errorf("%s sees no placed shards", n.Name)
	}

	for _, m := range members {
		if m.Node == n.Name && m.Lease == admin.LeaseRuns {
			return nil
		}
	}

	return fmt.Errorf("%s has not joined", n.Name)
}

// Eventually waits until check returns nil.
func (c *Cluster) Eventually(check func() error) {
	poller := fleet.Poller{Timeout: Patience, Interval: 100 * time.Millisecond}
	c.must(poller.Until(c.t.Context(), "the check passes", func(context.Context) error { return check() }))
}

// Await waits until the first node's view of the latest rollout satisfies a condition.
func (c *Cluster) Await(holds func(admin.Rollout) bool) (ro admin.Rollout) {
	c.Eventually(func() (err error) {
		ro, err = c.Nodes[0].Admin.Rollout(c.t.Context(), 0)
		if err == nil && !holds(ro) {
			err = fmt.Errorf("unexpected rollout: %+v", ro)
		}

		return err
	})

	return ro
}
