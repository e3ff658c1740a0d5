package peer

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/codec"
)

// A handler answers the encoded request of a peer.
type handler func(ctx context.Context, from segue.NodeID, body []byte) ([]byte, error)

// A Mux dispatches the requests of peers by method. The zero value has no handlers. They must be registered before
// the first request.
type Mux struct {
	handlers [endOfMethods]handler
	requests []reflect.Type
}

// Serve decodes a request and runs its handler.
func (m *Mux) Serve(ctx context.Context, from segue.NodeID, b []byte) ([]byte, error) {
	q, err := codec.Decode[request](b)
	if err != nil {
		return nil, err
	}

	if q.Method >= endOfMethods || m.handlers[q.Method] == nil {
		return nil, fmt.Errorf("question %d: %w", q.Method, segue.ErrUnsupported)
	}

	return m.handlers[q.Method](ctx, from, q.Body)
}

// Unserved returns the methods that have no handler.
func (m *Mux) Unserved() (methods []Method) {
	for method := Method(1); method < endOfMethods; method++ {
		if m.handlers[method] == nil {
			methods = append(methods, method)
		}
	}

	return methods
}

// Requests returns the types that the handlers decode.
func (m *Mux) Requests() []reflect.Type { return slices.Clone(m.requests) }

// Handle registers a handler that does not need to know the sender.
func (op Op[Q, A]) Handle(m *Mux, f func(context.Context, *Q) (*A, error)) {
	op.HandleFrom(m, func(ctx context.Context, _ segue.NodeID, q *Q) (*A, error) { return f(ctx, q) })
}

// HandleFrom registers a handler that also receives the sender. It panics if the method already has one.
func (op Op[Q, A]) HandleFrom(m *Mux, f func(context.Context, segue.NodeID, *Q) (*A, error)) {
	m.register(Method(op), reflect.TypeFor[Q](), func(ctx context.Context, from segue.NodeID, body []byte) ([]byte, error) {
		q, err := codec.Decode[Q](body)
		if err != nil {
			return nil, err
		}

		a, err := f(ctx, from, q)
		if err != nil {
			return nil, err
		}

		return wire.Marshal(a)
	})
}

func (m *Mux) register(method Method, request reflect.Type, h handler) {
	if m.handlers[method] != nil {
		panic(fmt.Sprintf("peer: method %d has two handlers", method))
	}

	m.handlers[method], m.requests = h, append(m.requests, request)
}
