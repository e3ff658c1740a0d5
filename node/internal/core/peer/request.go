package peer

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/core/codec"
)

// Timeout limits the wait for the response of a peer.
const Timeout = 30 * time.Second

type request struct {
	Method Method `msgpack:"s"`
	Body   []byte `msgpack:"b"`
}

// An Op is a [Method] with the types of its request and its response. Both are part of the wire format.
type Op[Q, A any] Method

// OpChunk returns part of a value that a node has offered; see package bulk.
const OpChunk = Op[bulk.Request, bulk.Chunk](MethodChunk)

// Ask sends a request to a node, which may be this one, and decodes the response.
func (op Op[Q, A]) Ask(ctx context.Context, pc *Client, node segue.NodeID, q *Q) (*A, error) {
	a := new(A)
	if err := pc.exchange(ctx, node, Method(op), q, a); err != nil {
		return nil, err
	}

	return a, nil
}

// exchange is the part of [Op.Ask] that need not be compiled for each pair of types.
func (pc *Client) exchange(ctx context.Context, node segue.NodeID, method Method, q, a any) error {
	var (
		raw   []byte
		asked error
	)

	err := wire.Lend(q, func(body []byte) error {
		return wire.Lend(&request{Method: method, Body: body}, func(b []byte) error {
			raw, asked = pc.Cluster.Ask(ctx, node, b)

			return nil
		})
	})
	if err != nil {
		return fmt.Errorf("encode a peer request: %w: %w", err, segue.ErrBadRequest)
	}

	if asked != nil {
		return fmt.Errorf("%s: %w", pc.NameOf(node), asked)
	}

	if err := wire.UnmarshalOpen(raw, a, codec.Limits()); err != nil {
		return fmt.Errorf("%s: %w: %w", pc.NameOf(node), segue.ErrInternal, err)
	}

	return nil
}

// Permanent reports whether a request failed because of its content, so that repeating it cannot help.
func Permanent(err error) bool {
	return errors.Is(err, segue.ErrBadRequest) || errors.Is(err, segue.ErrTooLarge) || errors.Is(err, segue.ErrRefused)
}

// All calls ask concurrently for each item, with a deadline of [Timeout]. It returns the results in the order of
// the list, and the joined errors.
func All[Q, A any](ctx context.Context, list []Q, ask func(ctx context.Context, i int, of Q) (A, error)) ([]A, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()

	var wg sync.WaitGroup

	answers, errs := make([]A, len(list)), make([]error, len(list))

	for i, of := range list {
		wg.Go(func() { answers[i], errs[i] = ask(ctx, i, of) })
	}

	wg.Wait()

	return answers, errors.Join(errs...)
}

// opPing has no method, so every version of Segue answers it at once with [segue.ErrUnsupported].
const opPing = Op[struct{}, struct{}](0)

// ping makes an empty round trip to all the nodes at once.
func (pc *Client) ping(ctx context.Context, nodes ...segue.NodeID) error {
	_, err := All(ctx, nodes, func(ctx context.Context, _ int, node segue.NodeID) (none struct{}, _ error) {
		if _, err := opPing.Ask(ctx, pc, node, &none); !errors.Is(err, segue.ErrUnsupported) {
			return none, err
		}

		return none, nil
	})

	return err
}

// Lanes returns how many requests to the hosts should overlap to make up for their distance: one, and one more for each
// 2 ms of the longest round trip, up to most.
func (pc *Client) Lanes(ctx context.Context, most int) int {
	const (
		lanePer = 2 * time.Millisecond
		pings   = 3 // the fastest counts
	)

	trip := time.Duration(most-1) * lanePer

	ctx, cancel := context.WithTimeout(ctx, trip)
	defer cancel()

	for range pings {
		if began := time.Now(); ctx.Err() == nil && pc.ping(ctx, pc.Hosts()...) == nil {
			trip = min(trip, time.Since(began))
		}
	}

	return 1 + int(trip/lanePer)
}

// Window returns a window for operations that wait for the nodes. The caller must stop it.
func (pc *Client) Window(ctx context.Context, width int, nodes ...segue.NodeID) *bulk.Window {
	ping := func(ctx context.Context) error { return pc.ping(ctx, nodes...) }

	return bulk.NewWindow(ctx, bulk.Link{Ping: ping, InFlight: &pc.inFlight}, width)
}

// Fetch returns inline or, if ref is set, downloads the value in chunks from the node that holds it.
func Fetch(ctx context.Context, pc *Client, inline []byte, ref *bulk.Ref) ([]byte, error) {
	if ref == nil {
		return inline, nil
	}

	w := pc.Window(ctx, 1, ref.Node)
	defer w.Stop()

	return bulk.Fetch(w, ref, func(ctx context.Context, r *bulk.Request) (*bulk.Chunk, error) {
		ctx, cancel := context.WithTimeout(ctx, bulk.Idle)
		defer cancel()

		return OpChunk.Ask(ctx, pc, ref.Node, r)
	})
}

// FetchInTurn is [Fetch] for a turn, which has no context.
func (pc *Client) FetchInTurn(ref *bulk.Ref) ([]byte, error) {
	return Fetch(context.Background(), pc, nil, ref) //nolint:forbidigo // each chunk has a timeout
}
