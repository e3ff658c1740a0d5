package cluster

import (
	"context"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
)

// askBody is an opaque request or response of [Cluster.Ask]. It is part of the wire format.
type askBody struct {
	Bytes []byte `msgpack:"b"`
}

// Ask sends a request to a node, which may be this one, and returns the response of its
// Config.Asked, at most 1 MiB. The request may be as large as a record and must be idempotent,
// because it may be sent twice. Errors keep their codes; a node without a handler returns
// [segue.ErrUnsupported].
func (c *Cluster) Ask(ctx context.Context, node segue.NodeID, question []byte) (answer []byte, err error) {
	a, err := opAsk.ask(ctx, c, node, &askBody{question})

	return a.Bytes, err
}

var opAsk = op[askBody, askBody]{code: codeAsk, decode: decodeQuestion}

// decodeQuestion is like [decodeStrictly], but accepts a request as large as a record.
func decodeQuestion(body []byte, request any) error {
	if err := wire.Unmarshal(body, request, requestLimits()); err != nil {
		return fmt.Errorf("question: %w: %w", segue.ErrBadRequest, err)
	}

	return nil
}

// asked handles opAsk.
func (c *Cluster) asked(ctx context.Context, from segue.NodeID, q *askBody) (*askBody, error) {
	if c.cfg.Asked == nil {
		return nil, fmt.Errorf("this node has no request handler: %w", segue.ErrUnsupported)
	}

	answer, err := c.cfg.Asked(ctx, from, q.Bytes)

	return &askBody{answer}, err
}
