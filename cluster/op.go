package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
)

// An op is a control operation with the types of its request and response. Each is declared beside its handler, and
// listed in [Cluster.controlHandlers].
type op[Request, Response any] struct {
	code   opcode
	decode func(body []byte, request any) error // nil means decodeStrictly
}

// ask sends a request to a node, which may be this one, and returns the response.
func (o op[Request, Response]) ask(ctx context.Context, c *Cluster, node segue.NodeID, request *Request) (Response, error) {
	var response Response

	err := c.roundTrip(ctx, node, o.code, request, &response)

	return response, err
}

// tell is like ask, but does not decode the body of the response.
func (o op[Request, Response]) tell(ctx context.Context, c *Cluster, node segue.NodeID, request *Request) error {
	return c.roundTrip(ctx, node, o.code, request, nil)
}

func (o op[Request, Response]) handledBy(f func(ctx context.Context, from segue.NodeID, request *Request) (*Response, error)) handler {
	return newHandler(o.code, o.decode, func(ctx context.Context, from segue.NodeID, request *Request) (any, error) {
		return f(ctx, from, request)
	})
}

// A bareOp is an [op] whose response has no body. On the wire, that differs from the body of an empty struct.
type bareOp[Request any] struct {
	code   opcode
	decode func(body []byte, request any) error // nil means decodeStrictly
}

// tell sends a request to a node, which may be this one, and waits until the node has handled it.
func (o bareOp[Request]) tell(ctx context.Context, c *Cluster, node segue.NodeID, request *Request) error {
	return c.roundTrip(ctx, node, o.code, request, nil)
}

func (o bareOp[Request]) handledBy(f func(ctx context.Context, from segue.NodeID, request *Request) error) handler {
	return newHandler(o.code, o.decode, func(ctx context.Context, from segue.NodeID, request *Request) (any, error) {
		return nil, f(ctx, from, request)
	})
}

// A handler serves the encoded requests of one operation.
type handler struct {
	code  opcode
	serve func(ctx context.Context, from segue.NodeID, body []byte) (response any, err error)
}

func newHandler[Request any](
	code opcode, decode func([]byte, any) error, f func(context.Context, segue.NodeID, *Request) (any, error),
) handler {
	if decode == nil {
		decode = decodeStrictly
	}

	return handler{code: code, serve: func(ctx context.Context, from segue.NodeID, body []byte) (any, error) {
		request := new(Request)
		if err := decode(body, request); err != nil {
			return nil, err
		}

		return f(ctx, from, request)
	}}
}

// decodeStrictly refuses a request that has unknown fields.
func decodeStrictly(body []byte, request any) error {
	if err := wire.Unmarshal(body, request, controlLimits()); err != nil {
		return fmt.Errorf("request: %w: %w", segue.ErrBadRequest, err)
	}

	return nil
}

// ignoreBody accepts any body. It is the decoder of the operations that take no arguments.
func ignoreBody([]byte, any) error { return nil }

// roundTrip sends a request to a node, which may be this one, and decodes the response into reply unless that is
// nil. Only [op] and [bareOp] call it.
func (c *Cluster) roundTrip(ctx context.Context, node segue.NodeID, code opcode, body, reply any) error {
	var request, raw []byte

	err := wire.Lend(body, func(payload []byte) (err error) {
		request, err = wire.Marshal(&envelope{Op: code, Body: payload})

		return err
	})
	if err != nil {
		return fmt.Errorf("encode request: %w", err)
	}

	if node == c.id {
		raw = c.Control(ctx, node, request)
	} else {
		var t wire.FrameType

		t, raw, err = c.Peers.Do(ctx, time.Time{}, node, wire.Request, request)
		if err != nil {
			return fmt.Errorf("node %s: %w", node, err)
		}

		if t != wire.Answer {
			return fmt.Errorf("node %s responded %s: %w", node, t, segue.ErrUnsupported)
		}
	}

	return readAnswer(raw, reply)
}

func readAnswer(raw []byte, reply any) error {
	var a answer
	if err := wire.UnmarshalOpen(raw, &a, controlLimits()); err != nil {
		return fmt.Errorf("answer: %w", err)
	}

	if a.Code != "" {
		return &remoteError{err: segue.FromCode(a.Code, a.Detail), leader: a.Leader}
	}

	if reply == nil {
		return nil
	}

	if err := wire.UnmarshalOpen(a.Body, reply, controlLimits()); err != nil {
		return fmt.Errorf("answer: %w", err)
	}

	return nil
}

// remoteError is the error in a control response, with the leader known to the responder.
type remoteError struct {
	err    error
	leader segue.NodeID
}

func (e *remoteError) Error() string { return e.err.Error() }
func (e *remoteError) Unwrap() error { return e.err }
