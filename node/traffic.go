package node

import (
	"context"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/membership"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/net/transport"
	"github.com/segue-cluster/segue/node/internal/release/hijack"
	"github.com/segue-cluster/segue/node/internal/release/traffic"
)

// joinGrace is how long a starting node answers no client although it has seen no other release. It covers several rounds of
// discovery, in case the first ones find only other new nodes.
const joinGrace = 30 * time.Second

// splitTraffic wraps the server's handler, so that its requests are counted and follow the stages of rollouts until serving is done.
func (n *Node) splitTraffic(serving context.Context, server *http.Server, ln net.Listener, hijacked *hijack.Tracker) *traffic.Splitter {
	began := time.Now()
	cfg := traffic.Config{
		LocalPaths: n.cfg.Rollout.LocalPaths, AssetPaths: n.cfg.Rollout.AssetPaths,
		Budget: n.release.Passed.Budget.Bytes, CloseTime: closeTime, Log: n.log,
		Accepted: n.core.Readiness.Opened(),
		Split:    func() (traffic.Split, <-chan struct{}) { return n.split(time.Since(began)) },
		Dial: func(ctx context.Context, id segue.NodeID) (net.Conn, error) {
			return n.cluster.Dial(ctx, id, transport.HTTP)
		},
	}

	if cfg.LocalPaths == nil {
		cfg.LocalPaths = defaultLocalPaths()
	}

	counted := n.release.Routes.Wrap(server.Handler)
	n.receiveTraffic(serving, server, n.http.requests.Wrap(counted), ln) // before the splitter sets a ConnContext
	splitter := traffic.NewSplitter(serving, server, counted, hijacked, cfg)

	server.Handler = splitter
	n.http.splitter = splitter
	n.release.Routes.IsProbe = splitter.AboutNode
	n.release.Passed.LocalPaths = cfg.LocalPaths
	n.release.Passed.AssetPaths = cfg.AssetPaths

	return splitter
}

// receiveTraffic lets other nodes pass requests to a handler of the server, until serving is done.
func (n *Node) receiveTraffic(serving context.Context, server *http.Server, handler http.Handler, ln net.Listener) {
	// Handlers may rely on what ConnContext learns from the client's socket, which is on another node.
	if server.ConnContext != nil {
		if n.cfg.Rollout.Traffic {
			n.log.WarnContext(serving, "the server has a ConnContext, so it gets no clients from other nodes during a rollout",
				"next", "derive those values from the request in a middleware")
		}

		return
	}

	base := context.Background() //nolint:forbidigo // net/http uses the same default base context
	if server.BaseContext != nil {
		base = server.BaseContext(ln)
		server.BaseContext = func(net.Listener) context.Context { return base }
	}

	n.release.Passed.Open(base, serving, server, handler)
}

// detourOf returns the gateway's way to other releases, which is nil without [Node.Serve].
func (n *Node) detourOf(port *traffic.Gateway) func(*http.Request, httpapi.Need) httpapi.Pass {
	if n.http.splitter == nil {
		return nil
	}

	return func(r *http.Request, need httpapi.Need) httpapi.Pass { return n.http.splitter.Detour(port, r, need) }
}

// receiveAtGateway lets other nodes pass requests to the gateway's handler, if the node runs under [Node.Serve].
func (n *Node) receiveAtGateway(port *traffic.Gateway, handler http.Handler) {
	if n.http.splitter != nil {
		port.Handler, port.Surface = n.http.requests.Wrap(handler), n.calls.Gateway.Surface()
		n.release.Passed.Gateway = port
	}
}

func defaultLocalPaths() []string {
	return []string{"/health", "/health/", "/healthz", "/livez", "/readyz", "/metrics", "/debug/"}
}

// split returns the clients that this node passes on, and a channel that is closed when that may have changed.
func (n *Node) split(uptime time.Duration) (split traffic.Split, changed <-chan struct{}) {
	if n.core.Lifecycle.Driver() == nil { // the table may be outdated
		return traffic.Split{Joining: n.cfg.Rollout.Traffic && (uptime < joinGrace || n.seesOtherRelease())}, n.core.Lifecycle.Started
	}

	changed = n.cluster.Changed()
	self := traffic.Standing{Node: n.cluster.ID(), Enabled: n.cfg.Rollout.Traffic, Accepted: n.core.Readiness.Err() == nil}
	n.cluster.Table(func(t *ownership.Table) { split = traffic.SplitOf(t, self) })

	return split, changed
}

// seesOtherRelease reports whether gossip knows a live node of another release of this service.
func (n *Node) seesOtherRelease() bool {
	return slices.ContainsFunc(n.cluster.Members(), func(m membership.Member) bool {
		return m.Gossip.Live() && m.Name.App == n.name.App && m.Name.Release != n.name.Release
	})
}
