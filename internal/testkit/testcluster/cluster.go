package testcluster

import (
	"cmp"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
)

// WaitTimeout bounds every wait. It is reached only by a test that fails.
const WaitTimeout = 2 * time.Minute

const (
	defaultPollInterval = 10 * time.Millisecond
	gossipLinger        = time.Minute // memberlist's goroutines outlive their node
)

// Config configures a simulated [Cluster].
type Config struct {
	// Latency is the delay between two machines. Without it a handoff takes no simulated time,
	// so no call overlaps with it. Default: none.
	Latency time.Duration
	// PollInterval is the pause between two checks of a condition. Default: 10 ms.
	PollInterval time.Duration
	// Cookie is the secret in the nodes' default cookie file. Default: a new one.
	Cookie string
}

// A Cluster is a set of nodes that share a cookie and a network. Call its methods from the
// test's goroutine. Those without an error result fail the test instead.
type Cluster struct {
	tb           testing.TB
	pollInterval time.Duration
	cookie       string
	homes        map[string]string // default data directories, by node.Config.Name; nil if all nodes are volatile
	nodes        []*Node           // including those that have exited

	network  *memnet.Network         // nil on loopback
	hosts    map[string]*memnet.Host // simulated machines, by node.Config.Name
	isolated []*memnet.Host          // partitioned machines, which new machines must not reach either
	disks    map[string]string       // maps a node.Config.DataDir to the copy that Kill made of it
}

// New returns an empty cluster on an in-memory network. Its nodes are stopped when the test
// ends, and errors from that shutdown are only logged. New panics outside [synctest.Test].
func New(tb testing.TB, cfg Config) *Cluster {
	tb.Helper()
	synctest.Wait()

	c := NewLoopback(tb)
	c.pollInterval = cmp.Or(cfg.PollInterval, defaultPollInterval)
	c.network = memnet.New()
	c.hosts = map[string]*memnet.Host{}
	c.disks = map[string]string{}

	if cfg.Cookie != "" {
		if err := os.WriteFile(c.cookie, []byte(cfg.Cookie+"\n"), 0o600); err != nil {
			tb.Fatalf("seguetest: %v", err)
		}
	}

	if cfg.Latency > 0 {
		c.network.Delay(func(from, to netip.Addr) time.Duration {
			if from == to {
				return 0
			}

			return cfg.Latency
		})
	}

	return c
}

// NewLoopback is [New] for real sockets and real time. The cluster has no simulated machines,
// so it supports neither network faults nor [Cluster.Kill].
func NewLoopback(tb testing.TB) *Cluster {
	tb.Helper()

	c := &Cluster{tb: tb, pollInterval: defaultPollInterval, cookie: NewCookieFile(tb)}
	tb.Cleanup(c.close)

	return c
}

// Protect leaves further nodes their default protection, and gives each name a data directory for it. Otherwise all nodes
// are volatile, and have only the protection that their settings name.
func (c *Cluster) Protect() *Cluster {
	c.homes = map[string]string{}

	return c
}

// A Holder lets a public type embed a cluster without exposing it.
type Holder struct{ held *Cluster }

// Hold returns a holder of c.
func Hold(c *Cluster) Holder { return Holder{held: c} }

func (h Holder) cluster() *Cluster { return h.held }

// Volatile undoes [Cluster.Protect] for a value that embeds a [Holder], and returns that value.
func Volatile[H interface{ cluster() *Cluster }](h H) H {
	h.cluster().homes = nil

	return h
}

func (c *Cluster) simulated() bool { return c.network != nil }

func (c *Cluster) close() {
	if err := c.Stop(c.Nodes()...); err != nil {
		c.tb.Logf("seguetest: shutdown: %v", err)
	}

	for _, n := range c.nodes {
		<-n.done
		n.client.Close()
	}

	if c.simulated() {
		c.Advance(gossipLinger)
	}
}

// NewCookieFile writes a new secret to a temporary file and returns its path.
func NewCookieFile(tb testing.TB) string {
	tb.Helper()

	path := filepath.Join(tb.TempDir(), "cookie")
	if _, err := identity.WriteCookieFile(path); err != nil {
		tb.Fatalf("seguetest: %v", err)
	}

	return path
}

// CookieFile returns the default node.Config.CookieFile of the nodes.
func (c *Cluster) CookieFile() string { return c.cookie }

// Nodes returns the running nodes, oldest first.
func (c *Cluster) Nodes() []*Node {
	return slices.DeleteFunc(slices.Clone(c.nodes), (*Node).exited)
}

// ForgetExited frees the memory of the nodes whose Run has returned. Later nodes need explicit names, because
// default names are derived from the number of nodes and could repeat.
func (c *Cluster) ForgetExited() { c.nodes = slices.DeleteFunc(c.nodes, (*Node).Returned) }

// Node returns element i of [Cluster.Nodes].
func (c *Cluster) Node(i int) *Node { return c.Nodes()[i] }

// Advance lets d pass. In simulated time it then waits until all goroutines are blocked.
func (c *Cluster) Advance(d time.Duration) {
	<-time.After(d)

	if c.simulated() {
		synctest.Wait()
	}
}

// Eventually polls until check returns nil. After [WaitTimeout] it fails the test with the last
// error.
func (c *Cluster) Eventually(check func() error) {
	c.tb.Helper()
	c.poll(WaitTimeout, check)
}

// Await polls until ok returns true. After [WaitTimeout] it fails the test, naming the condition.
func (c *Cluster) Await(condition string, ok func() bool) {
	c.tb.Helper()
	c.AwaitWithin(WaitTimeout, condition, ok)
}

// AwaitWithin is [Cluster.Await] with another time limit.
func (c *Cluster) AwaitWithin(limit time.Duration, condition string, ok func() bool) {
	c.tb.Helper()

	c.poll(limit, func() error {
		if !ok() {
			return errors.New("waiting until " + condition)
		}

		return nil
	})
}

func (c *Cluster) poll(limit time.Duration, check func() error) {
	c.tb.Helper()

	deadline := time.Now().Add(limit)

	for err := check(); err != nil; err = check() {
		if time.Now().After(deadline) {
			c.tb.Fatalf("seguetest: timed out after %v: %v", limit, err)
		}

		c.Advance(c.pollInterval)
	}
}
