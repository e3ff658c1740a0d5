package request

import (
	"context"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
)

// An Answer is the body of an Answer frame.
type Answer struct {
	Code   segue.Code   `msgpack:"c"` // "" on success
	Detail string       `msgpack:"d"`
	Leader segue.NodeID `msgpack:"l"` // the leader known to the responder; set with an error
	Body   []byte       `msgpack:"b"`
}

// A Mux holds the handler of each operation. They must be registered before the first request.
type Mux map[opcode]func(ctx context.Context, from segue.NodeID, body []byte) (response []byte, err error)

// Handle registers the handler of an operation.
func (o Op[Q, A]) Handle(m Mux, f func(ctx context.Context, from segue.NodeID, request *Q) (*A, error)) {
	m[o.code] = func(ctx context.Context, from segue.NodeID, body []byte) ([]byte, error) {
		request, err := o.read(body)
		if err != nil {
			return nil, err
		}

		response, err := f(ctx, from, request)
		if err != nil || response == nil {
			return nil, err
		}

		return wire.Marshal(response)
	}
}

// Handle registers the handler of an operation.
func (o BareOp[Q]) Handle(m Mux, f func(ctx context.Context, from segue.NodeID, request *Q) error) {
	Op[Q, struct{}](o).Handle(m, func(ctx context.Context, from segue.NodeID, request *Q) (*struct{}, error) {
		return nil, f(ctx, from, request)
	})
}

// Unserved returns the numbers of the operations that have no handler.
func (m Mux) Unserved() (codes []int) {
	for code := range lastCode {
		if m[code+1] == nil {
			codes = append(codes, int(code)+1)
		}
	}

	return codes
}

// Serve handles an encoded request. It may block until ctx is done.
func (m Mux) Serve(ctx context.Context, from segue.NodeID, request []byte) (a Answer) {
	var e envelope

	err := decodeLarge(request, &e)

	switch {
	case err != nil:
		err = fmt.Errorf("request: %w: %w", segue.ErrBadRequest, err)
	case m[e.Op] == nil:
		err = fmt.Errorf("request %d: %w", e.Op, segue.ErrUnsupported)
	default:
		a.Body, err = m[e.Op](ctx, from, e.Body)
	}

	if err != nil {
		a.Code, a.Detail = segue.CodeOf(err), wire.Clip(err.Error(), wire.MaxControl)
	}

	return a
}

// read decodes a request. An operation without arguments accepts any body.
func (o Op[Q, A]) read(body []byte) (request *Q, err error) {
	request = new(Q)

	if _, empty := any(request).(*struct{}); o.decode != nil {
		err = o.decode(body, request)
	} else if !empty {
		err = wire.Unmarshal(body, request, Limits())
	}

	if err != nil {
		return nil, fmt.Errorf("request: %w: %w", segue.ErrBadRequest, err)
	}

	return request, nil
}

// decodeLarge accepts a request as large as a record.
func decodeLarge(body []byte, request any) error {
	return wire.Unmarshal(body, request, wire.Limits{Bytes: wire.MaxPayload, Depth: 16})
}

// decodeOpenly skips unknown fields, so that a later version of Segue can extend the request.
func decodeOpenly(body []byte, request any) error { return wire.UnmarshalOpen(body, request, Limits()) }

// CheckSender refuses a request that names another node than its sender.
func CheckSender(from, named segue.NodeID) error {
	if named != from {
		return fmt.Errorf("node %s sent a request on behalf of node %s: %w", from, named, segue.ErrBadRequest)
	}

	return nil
}
