package testcluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/builds"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
	"github.com/segue-cluster/segue/internal/text/input"
	"github.com/segue-cluster/segue/node"
)

// A Node is one run of a node.
type Node struct {
	*node.Node

	// Log receives the node's log, unless Config.Logger was set.
	Log Log

	link    *link // access to the simulated network; link and dial are nil with real sockets
	dial    func(ctx context.Context, network, addr string) (net.Conn, error)
	client  *admin.Client
	dataDir string // as passed to Cluster.Launch
	cancel  context.CancelFunc
	done    chan struct{}
	err     error // result of Run, valid once done is closed
}

// NodeOptions say where and how a node runs. All fields are optional.
type NodeOptions struct {
	// Host is the node's simulated machine. Default: the operating system's network.
	Host *memnet.Host
	// Operator is the simulated machine of the node's admin and HTTP clients. Default: Host.
	Operator *memnet.Host
	// Server is run beside the node, by [node.Node.Serve].
	Server *http.Server
	// Output receives a copy of [Node.Log].
	Output io.Writer
}

// WithLocks is a value for Config.Network that lets a simulated node prove the death of its machine's earlier runs.
type WithLocks struct {
	*link // set by [StartNode]
	*memnet.Locks
}

// Observed is a value for Config.Network that shows a test the table of a simulated node after each entry of the log.
type Observed struct {
	gossip.Network // nil, or [WithLocks]

	Observe func(t *ownership.Table)
}

// StartNode runs a node until ctx ends or [Node.Terminate] is called. It requires cfg.Admin.
func StartNode(ctx context.Context, cfg node.Config, o NodeOptions) (*Node, error) {
	n := &Node{done: make(chan struct{})}

	if o.Host != nil {
		n.link = &link{host: o.Host, space: o.Host.Space, build: builds.Build{ID: o.Host.Build, Platform: o.Host.Platform}}

		if observed, ok := cfg.Network.(Observed); ok {
			cfg.Network, n.link.observe = observed.Network, observed.Observe
		}

		if machine, ok := cfg.Network.(WithLocks); ok {
			cfg.Network = WithLocks{link: n.link, Locks: machine.Locks}
		} else {
			cfg.Network = n.link
		}

		dial := n.link.Dial
		if o.Operator != nil {
			dial = o.Operator.Dial
		}

		n.dial = func(ctx context.Context, _, addr string) (net.Conn, error) { return dial(ctx, addr) }
	}

	if cfg.Logger == nil {
		var w io.Writer = &n.Log
		if o.Output != nil {
			w = io.MultiWriter(w, o.Output)
		}

		cfg.Logger = slog.New(slog.NewTextHandler(w, nil)).With("machine", cfg.Name)
	}

	var err error

	n.Node, err = node.New(cfg)
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", cfg.Name, err)
	}

	n.client, err = admin.NewClient(admin.ClientConfig{Addr: n.Addrs().Admin, Token: input.FirstToken(cfg.AdminToken), Dial: n.dial})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("admin client of %s: %w", cfg.Name, err), n.Close())
	}

	ctx, n.cancel = context.WithCancel(ctx)

	go func() {
		defer close(n.done)
		defer n.cancel()
		defer n.client.Close()

		if o.Server != nil {
			n.err = n.Serve(ctx, o.Server)
		} else {
			n.err = n.Run(ctx)
		}
	}()

	return n, nil
}

// Admin returns a client of the node's admin API.
func (n *Node) Admin() *admin.Client { return n.client }

// Terminate simulates SIGTERM and returns immediately.
func (n *Node) Terminate() { n.cancel() }

// Crash closes the sockets of a simulated node for good. The node keeps running in isolation
// until [Node.Terminate] is called.
func (n *Node) Crash() {
	n.link.down.Store(true)
	n.link.host.Crash()
}

// Wait blocks until [node.Node.Run] has returned, and returns its result.
func (n *Node) Wait() error {
	<-n.done

	return n.err
}

// Returned reports whether [node.Node.Run] has returned.
func (n *Node) Returned() bool {
	select {
	case <-n.done:
		return true
	default:
		return false
	}
}

// Crashed reports whether the node was killed or has crashed.
func (n *Node) Crashed() bool { return n.link != nil && n.link.down.Load() }

func (n *Node) exited() bool { return n.Returned() || n.Crashed() }
