// Package canary runs the test service in real processes on loopback, for tests of gates and of the
// dashboard.
package canary

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster/identity"
	"github.com/segue-cluster/segue/cmd/segue/child"
	"github.com/segue-cluster/segue/internal/clock"
	"github.com/segue-cluster/segue/internal/ports"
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
	Program string // in Dir, for the next Start; default "service"
	Nodes   []*Node

	t T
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

	cmd    *exec.Cmd
	exited chan struct{}
}

// New builds the service and the CLI, as Dir/service and Dir/segue, and writes Dir/cookie.
func New(t T) *Cluster {
	const module = "github.com/segue-cluster/segue/"

	c := &Cluster{Dir: t.TempDir(), Program: "service", t: t}
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", c.Dir, module+"test/canary/service", module+"cmd/segue").CombinedOutput(); err != nil {
		t.Fatal("build: ", err, "\n", string(out))
	}

	_, err := identity.WriteCookieFile(filepath.Join(c.Dir, "cookie"))
	c.must(err)

	return c
}

func (c *Cluster) must(err error) {
	if err != nil {
		c.t.Fatal(err)
	}
}

// Run starts a program with additional environment variables. Its output goes to Dir/NAME.log.
func (c *Cluster) Run(name string, env []string, argv ...string) *Process {
	p := &Process{Log: filepath.Join(c.Dir, name+".log"), exited: make(chan struct{})}

	log, err := os.Create(p.Log)
	c.must(err)

	defer log.Close()

	p.cmd = exec.CommandContext(c.t.Context(), argv[0], argv[1:]...)
	p.cmd.Dir, p.cmd.Stdout, p.cmd.Stderr, p.cmd.Env = c.Dir, log, log, append([]string{"TMPDIR=" + c.Dir}, env...)
	launched := make(chan error, 1)

	go func() {
		defer close(p.exited)

		_ = child.Run(p.cmd, func(err error) { launched <- err }) // it ends by a signal
	}()

	c.t.Cleanup(func() {
		if <-p.exited; c.t.Failed() {
			out, _ := os.ReadFile(p.Log)
			c.t.Logf("end of the log of %s:\n%s", name, out[max(len(out)-3000, 0):])
		}
	})
	c.must(<-launched)

	return p
}

// Kill sends SIGKILL and waits for the process to exit.
func (p *Process) Kill() {
	_ = p.cmd.Process.Kill() // it may have exited

	<-p.exited
}

// Start runs a node and waits until it has joined and the shards are placed. The first node forms
// the cluster and generates the traffic. Settings are environment variables, such as
// FAIL_PERCENT=5 or SEGUE_ZONE=a.
func (c *Cluster) Start(release string, settings ...string) *Node {
	addrs, err := ports.Free(5)
	c.must(err)

	name := fmt.Sprint("node-", len(c.Nodes)+1)
	n := &Node{
		Name: "bank_" + release + "@" + name, DataDir: filepath.Join(c.Dir, name),
		Addrs: admin.Addrs{Gossip: addrs[0], Data: addrs[1], Admin: addrs[2], Gateway: addrs[3], Ops: addrs[4]},
	}

	role := "TRAFFIC=1"
	if len(c.Nodes) > 0 {
		role = "SEGUE_JOIN=" + c.Nodes[0].Addrs.Gossip
	}

	if c.Token != "" {
		settings = append(settings, "SEGUE_ADMIN_TOKEN="+c.Token)
	}

	n.Process = c.Run(name, append(settings, role, "RELEASE="+release), filepath.Join(c.Dir, c.Program),
		"--cookie-file", "cookie", "--cluster", "bank", "--name", name, "--data-dir", n.DataDir, "--shards", "96",
		"--bind", n.Addrs.Gossip, "--data", n.Addrs.Data, "--admin", n.Addrs.Admin, "--gateway", n.Addrs.Gateway, "--ops", n.Addrs.Ops)

	n.Admin, err = admin.NewClient(admin.ClientConfig{Addr: n.Addrs.Admin, Token: c.Token})
	c.must(err)
	c.t.Cleanup(n.Admin.Close)

	c.Nodes = append(c.Nodes, n)
	c.Eventually(func() error { return n.joined(c.t.Context()) })

	return n
}

func (n *Node) joined(ctx context.Context) error {
	members, err := n.Admin.Members(ctx)
	if err != nil {
		return err
	}

	// A release that joins before the first placement has nothing to roll out.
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
	deadline := time.Now().Add(Patience)

	for err := check(); err != nil; err = check() {
		if time.Now().After(deadline) || !clock.Pause(c.t.Context(), 100*time.Millisecond) {
			c.t.Fatal(err)
		}
	}
}

// Await waits until the first node's view of the latest rollout satisfies a condition.
func (c *Cluster) Await(holds func(admin.Rollout) bool) (ro admin.Rollout) {
	c.Eventually(func() (err error) {
		if ro, err = c.Nodes[0].Admin.Rollout(c.t.Context(), 0); err == nil && !holds(ro) {
			err = fmt.Errorf("unexpected rollout: %+v", ro)
		}

		return err
	})

	return ro
}
