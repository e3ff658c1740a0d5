package cluster

import (
	"context"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/request"
)

// Ask sends a request to a node, which may be this one, and returns the response of its
// Config.Asked, at most 1 MiB. The request may be as large as a record and must be idempotent,
// because it may be sent twice. Errors keep their codes; a node without a handler returns
// [segue.ErrUnsupported].
func (c *Cluster) Ask(ctx context.Context, node segue.NodeID, question []byte) (answer []byte, err error) {
	a, err := request.OpAsk.Ask(ctx, c, node, &request.AskBody{Bytes: question})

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
