package fleet

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/internal/testkit/latency"
	"github.com/segue-cluster/segue/internal/testkit/ports"
)

const probeTimeout = 5 * time.Second

// A Fleet is a group whose nodes share a cookie.
type Fleet struct {
	Group

	Dir    string // has the cookie, the data directories and by default the logs
	Cookie string // the cookie's file
	Token  string // for the admin clients of new nodes

	// Volatile turns off the protective defaults of each node that is started without --production.
	Volatile bool

	// Latency, if set before the first node starts, delays all traffic between nodes. Clients are not delayed.
	Latency *latency.Network
}

// New returns a fleet in an existing directory, and writes its cookie.
func New(dir string) (*Fleet, error) {
	f := &Fleet{LogDir: dir, Dir: dir, Cookie: filepath.Join(dir, "cookie")}
	_, err := identity.WriteCookieFile(f.Cookie)

	return f, err
}

// A Node has addresses and a data directory, and runs one program at a time.
type Node struct {
	*Process // the most recent process; nil before the first start

	Name    string
	Addrs   admin.Addrs
	DataDir string
	Admin   *admin.Client

	fleet *Fleet
}

// NewNode allocates a node without starting it.
func (f *Fleet) NewNode(name string) (*Node, error) {
	a, err := ports.Free(5)
	if err != nil {
		return nil, err
	}

	n := &Node{
		Name: name, DataDir: filepath.Join(f.Dir, name), fleet: f,
		Addrs: admin.Addrs{Gossip: a[0], Data: a[1], Admin: a[2], Gateway: a[3], Ops: a[4]},
	}
	n.Admin, err = admin.NewClient(admin.ClientConfig{Addr: n.Addrs.Admin, Token: f.Token})

	return n, err
}

// Start runs a command with the flags for the node's cookie, addresses and data directory appended.
// The previous process must have exited. Start does not wait for readiness.
func (n *Node) Start(c Command) (err error) {
	bind := []string{n.Addrs.Gossip, n.Addrs.Data}

	if n.fleet.Latency != nil {
		bind, err = ports.Free(len(bind))
		if err != nil {
			return err
		}

		c = n.behindProxies(c, bind[0], bind[1])
	}

	if n.fleet.Volatile && !slices.Contains(c.Args, "--production") {
		c.Env = append([]string{"SEGUE_VOLATILE=true"}, c.Env...) // a program of 0.7.0 would refuse the flag
	}

	c.Args = slices.Concat(c.Args, []string{
		"--cookie-file", n.fleet.Cookie, "--data-dir", n.DataDir, "--bind", bind[0], "--data", bind[1],
		"--admin", n.Addrs.Admin, "--gateway", n.Addrs.Gateway, "--ops", n.Addrs.Ops,
	})
	n.Process, err = n.fleet.Start(n.Name, c)

	return err
}

// behindProxies forwards the node's addresses to those that a command binds, for as long as its process runs.
func (n *Node) behindProxies(c Command, gossip, data string) Command {
	_, dataPort, _ := net.SplitHostPort(n.Addrs.Data)
	c.Args = slices.Concat(c.Args, []string{"--advertise", n.Addrs.Gossip, "--advertise-data-port", dataPort})

	launch := c.Launch
	c.Launch = func(run func() error) error {
		stopGossip, err := n.fleet.Latency.Forward(n.Addrs.Gossip, gossip)
		if err != nil {
			return err
		}
		defer stopGossip()

		stopData, err := n.fleet.Latency.Forward(n.Addrs.Data, data)
		if err != nil {
			return err
		}
		defer stopData()

		if launch != nil {
			return launch(run)
		}

		return run()
	}

	return c
}

// Probe returns nil if a path on the node's ops address, such as /readyz, answers with status 200.
func (n *Node) Probe(ctx context.Context, path string) error {
	_, err := Get(ctx, &http.Client{Timeout: probeTimeout}, "http://"+n.Addrs.Ops+path)

	return err
}

// Hosting returns nil if exactly want members of a release are alive and can take shards.
func Hosting(ctx context.Context, c *admin.Client, release string, want int) error {
	members, err := c.Members(ctx)
	members = slices.DeleteFunc(members, func(m admin.Member) bool {
		return m.Release != release || m.Status != admin.StatusAlive || !m.Hosting
	})

	if err == nil && len(members) != want {
		err = fmt.Errorf("%d of %d nodes of release %s have joined", len(members), want, release)
	}

	return err
}
