package node

import (
	"context"
	"net"
	"net/http"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/internal/net/transport"
	"github.com/segue-cluster/segue/node/internal/release/traffic"
)

// receiveTraffic lets other nodes pass requests to the server's current handler, until serving is done.
func (n *Node) receiveTraffic(serving context.Context, server *http.Server, ln net.Listener) {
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

	n.release.Passed.Open(base, serving, server)
}

func (n *Node) splitterConfig() traffic.Config {
	cfg := traffic.Config{
		Split: n.split, LocalPaths: n.cfg.Rollout.LocalPaths, CloseTime: closeTime, Log: n.log,
		Budget: n.release.Passed.Budget.Bytes,
		Dial: func(ctx context.Context, id segue.NodeID) (net.Conn, error) {
			return n.cluster.Dial(ctx, id, transport.HTTP)
		},
	}

	if cfg.LocalPaths == nil {
		cfg.LocalPaths = defaultLocalPaths()
	}

	return cfg
}

func defaultLocalPaths() []string {
	return []string{"/health", "/healthz", "/livez", "/readyz", "/metrics", "/debug/"}
}

// split returns the clients that this node passes on, and a channel that is closed when that may have changed.
func (n *Node) split() (split traffic.Split, changed <-chan struct{}) {
	if n.core.Lifecycle.Driver() == nil { // the table may be outdated
		return traffic.Split{}, n.core.Lifecycle.Started
	}

	changed = n.cluster.Changed()
	n.cluster.Table(func(t *ownership.Table) { split = traffic.SplitOf(t, n.cluster.ID()) })

	if split.Back && !n.cfg.Rollout.Traffic {
		return traffic.Split{}, changed
	}

	return split, changed
}
