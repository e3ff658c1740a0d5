package request

import (
	"context"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
)

type opcode uint8

// envelope is the body of a Request frame.
type envelope struct {
	Op   opcode `msgpack:"o"`
	Body []byte `msgpack:"b"`
}

// A Carrier takes an encoded request to a node, which may be the sender, and returns the encoded answer.
type Carrier interface {
	RoundTrip(ctx context.Context, node segue.NodeID, request []byte) (answer []byte, err error)
}

// An Op is an operation with the types of its request and its response.
type Op[Q, A any] struct {
	code   opcode
	decode func(body []byte, request any) error // nil refuses unknown fields
}

// Ask sends a request to a node, and returns the response.
func (o Op[Q, A]) Ask(ctx context.Context, via Carrier, node segue.NodeID, request *Q) (response A, err error) {
	err = exchange(ctx, via, node, o.code, request, &response)

	return response, err
}

// Tell is like Ask, but does not decode the body of the response.
func (o Op[Q, A]) Tell(ctx context.Context, via Carrier, node segue.NodeID, request *Q) error {
	return exchange(ctx, via, node, o.code, request, nil)
}

// A BareOp is an [Op] whose response has no body. On the wire, that differs from the body of an empty struct.
type BareOp[Q any] Op[Q, struct{}]

// Tell sends a request to a node, and waits until the node has handled it.
func (o BareOp[Q]) Tell(ctx context.Context, via Carrier, node segue.NodeID, request *Q) error {
	return exchange(ctx, via, node, o.code, request, nil)
}

// exchange sends a request, and decodes the response into reply unless that is nil.
func exchange(ctx context.Context, via Carrier, node segue.NodeID, code opcode, body, reply any) error {
	var request []byte

	err := wire.Lend(body, func(payload []byte) (err error) {
		request, err = wire.Marshal(&envelope{Op: code, Body: payload})

		return err
	})
	if err != nil {
		return fmt.Errorf("encode request: %w", err)
	}

	raw, err := via.RoundTrip(ctx, node, request)
	if err != nil {
		return err
	}

	return readAnswer(raw, reply)
}

func readAnswer(raw []byte, reply any) error {
	var a Answer
	if err := wire.UnmarshalOpen(raw, &a, Limits()); err != nil {
		return fmt.Errorf("answer: %w", err)
	}

	if a.Code != "" {
		return &RemoteError{segue.FromCode(a.Code, a.Detail)}
	}

	if reply == nil {
		return nil
	}

	if err := wire.UnmarshalOpen(a.Body, reply, Limits()); err != nil {
		return fmt.Errorf("answer: %w", err)
	}

	return nil
}

// A RemoteError is the error with which a node has answered.
type RemoteError struct{ error }

// Unwrap returns the error that has the answer's code.
func (e *RemoteError) Unwrap() error { return e.error }

// Limits returns the limits for decoding a body.
func Limits() wire.Limits { return wire.Limits{Bytes: wire.MaxBulkFrame, Depth: 16} }
