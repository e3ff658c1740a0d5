package peer

import (
	"context"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/codec"
)

// A Handler answers the encoded request of a peer.
type Handler func(ctx context.Context, from segue.NodeID, body []byte) ([]byte, error)

// A Mux dispatches the requests of peers by method.
type Mux map[Method]Handler

// Serve decodes a request and runs its handler.
func (m Mux) Serve(ctx context.Context, from segue.NodeID, b []byte) ([]byte, error) {
	q, err := codec.Decode[request](b)
	if err != nil {
		return nil, err
	}

	if h := m[q.Method]; h != nil {
		return h(ctx, from, q.Body)
	}

	return nil, fmt.Errorf("question %d: %w", q.Method, segue.ErrUnsupported)
}

// Handle adapts a typed function that does not need to know the sender.
func Handle[Q, A any](f func(context.Context, *Q) (*A, error)) Handler {
	return HandleFrom(func(ctx context.Context, _ segue.NodeID, q *Q) (*A, error) { return f(ctx, q) })
}

// HandleFrom adapts a typed function that also receives the sender.
func HandleFrom[Q, A any](f func(context.Context, segue.NodeID, *Q) (*A, error)) Handler {
	return func(ctx context.Context, from segue.NodeID, body []byte) ([]byte, error) {
		q, err := codec.Decode[Q](body)
		if err != nil {
			return nil, err
		}

		a, err := f(ctx, from, q)
		if err != nil {
			return nil, err
		}

		return wire.Marshal(a)
	}
}
