package cluster

import (
	"context"
	"fmt"
	"net"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/net/transport"
)

// Ask sends a request to a node, which may be this one, and returns the response of its
// Config.Asked, at most 1 MiB. The request may be as large as a record and must be idempotent,
// because it may be sent twice. Errors keep their codes; a node without a handler returns
// [segue.ErrUnsupported].
func (c *Cluster) Ask(ctx context.Context, node segue.NodeID, question []byte) (answer []byte, err error) {
	a, err := request.OpAsk.Ask(ctx, c.local, node, &request.AskBody{Bytes: question})

	return a.Bytes, err
}

// asked handles [request.OpAsk].
func (c *Cluster) asked(ctx context.Context, from segue.NodeID, q *request.AskBody) (*request.AskBody, error) {
	if c.cfg.Asked == nil {
		return nil, fmt.Errorf("this node has no request handler: %w", segue.ErrUnsupported)
	}

	answer, err := c.cfg.Asked(ctx, from, q.Bytes)

	return &request.AskBody{Bytes: answer}, err
}

// Handle sets the handler for the connections of a protocol. It must be called for
// [transport.RPC] and [transport.Handoff] before Run.
func (c *Cluster) Handle(proto string, h func(ctx context.Context, conn net.Conn, peer segue.NodeID)) error {
	err := c.local.Transport.Handle(proto, func(ctx context.Context, conn *transport.Conn) { h(ctx, conn, conn.Peer().Node) })
	if err != nil {
		return fmt.Errorf("handle %s: %w", proto, err)
	}

	return nil
}

// GossipAddr returns the bound gossip address.
func (c *Cluster) GossipAddr() string { return c.local.Gossip.Addr().String() }

// DataAddr returns the bound address of the TLS port.
func (c *Cluster) DataAddr() string { return c.local.DataAddr() }

// AdvertisedAddr returns the gossip address that peers are told, "" before [Cluster.Run] has determined it.
func (c *Cluster) AdvertisedAddr() string { return c.local.AdvertisedAddr() }

// Dial opens an authenticated connection to a node for a protocol.
func (c *Cluster) Dial(ctx context.Context, id segue.NodeID, proto string) (net.Conn, error) {
	return c.local.Dial(ctx, id, proto)
}

// Control answers a control request from another node. It may block until ctx is done.
func (c *Cluster) Control(ctx context.Context, from segue.NodeID, body []byte) []byte {
	return c.local.Control(ctx, from, body)
}

// Greet ensures that this node has received a peer's handshake.
func (c *Cluster) Greet(ctx context.Context, id segue.NodeID) error {
	_, err := c.local.StatusOf(ctx, id)

	return err
}

// RunsPreviousVersion reports whether gossip lists a node of a release that is built with the previous version of Segue.
func (c *Cluster) RunsPreviousVersion(release string) bool {
	return c.local.RunsPreviousVersion(release)
}
