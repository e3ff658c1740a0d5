// Package bulk passes values between nodes that are too large for one request or answer. The
// sender offers a value and sends its [Ref]; the receiver fetches it in chunks, so leases and
// calls on the same connection are not delayed behind it.
//
// A [Window] and [Ahead] overlap the round trips of work that needs many requests.
package bulk

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
)

const (
	// ChunkSize is the size of every chunk but the last, in bytes. It fits into an answer, and is part of the wire format.
	ChunkSize = wire.MaxBulkFrame - 4<<10
	// Idle is how long an offer is kept after its last use.
	Idle = 10 * time.Second
)

// A Ref identifies an offer. It is part of the wire format.
type Ref struct {
	Node segue.NodeID `msgpack:"n"`
	ID   uint64       `msgpack:"i"`
	Size int          `msgpack:"s"`
}

// A Request asks for the chunk at an offset. An offset equal to the value's size releases the offer. It is part of
// the wire format.
type Request struct {
	ID     uint64 `msgpack:"i"`
	Offset int    `msgpack:"o"`
}

// A Chunk answers a [Request]. It is part of the wire format.
type Chunk struct {
	Bytes []byte `msgpack:"b"`
}

// Offers holds the values that other nodes may fetch. The zero value is ready to use.
type Offers struct {
	mu   sync.Mutex // guards the field below
	open map[uint64]offer
}

type offer struct {
	value  []byte
	expiry *time.Timer
}

// Add offers a value, which must not change afterwards.
func (o *Offers) Add(self segue.NodeID, value []byte) *Ref {
	o.mu.Lock()
	defer o.mu.Unlock()

	if o.open == nil {
		o.open = map[uint64]offer{}
	}

	id := rand.Uint64() // a counter would repeat after a restart
	o.open[id] = offer{value, time.AfterFunc(Idle, func() {
		o.mu.Lock()
		defer o.mu.Unlock()

		delete(o.open, id)
	})}

	return &Ref{Node: self, ID: id, Size: len(value)}
}

// Take ends an offer and returns its value, without a copy. It reports false unless ref names an open offer of the node self.
func (o *Offers) Take(self segue.NodeID, ref *Ref) ([]byte, bool) {
	if ref == nil || ref.Node != self {
		return nil, false
	}

	o.mu.Lock()
	defer o.mu.Unlock()

	x, ok := o.open[ref.ID]
	if ok {
		x.expiry.Stop()
		delete(o.open, ref.ID)
	}

	return x.value, ok
}

// Serve answers a request.
func (o *Offers) Serve(r *Request) (*Chunk, error) {
	o.mu.Lock()
	defer o.mu.Unlock()

	x, ok := o.open[r.ID]

	switch {
	case !ok:
		return nil, fmt.Errorf("the transfer has expired: %w", segue.ErrRetry)
	case r.Offset < 0 || r.Offset > len(x.value):
		return nil, fmt.Errorf("offset %d in a transfer of %d bytes: %w", r.Offset, len(x.value), segue.ErrBadRequest)
	case r.Offset == len(x.value):
		x.expiry.Stop()
		delete(o.open, r.ID)
	default:
		x.expiry.Reset(Idle)
	}

	return &Chunk{x.value[r.Offset:min(r.Offset+ChunkSize, len(x.value))]}, nil
}

// Fetch returns an offered value. It allocates only for bytes that have arrived.
func Fetch(w *Window, ref *Ref, ask func(context.Context, *Request) (*Chunk, error)) ([]byte, error) {
	if ref.Size > wire.MaxTransfer {
		return nil, fmt.Errorf("a transfer of %d bytes exceeds the limit of %d: %w", ref.Size, wire.MaxTransfer, segue.ErrTooLarge)
	}

	chunks := make([][]byte, (max(ref.Size, 0)+ChunkSize-1)/ChunkSize)

	for i := range chunks {
		offset := i * ChunkSize
		size := min(ref.Size-offset, ChunkSize)

		_ = w.Go(size, func(ctx context.Context) error { // Wait returns the error
			c, err := ask(ctx, &Request{ID: ref.ID, Offset: offset})
			if err != nil {
				return fmt.Errorf("fetch byte %d of %d: %w", offset, ref.Size, err)
			}

			if len(c.Bytes) != size {
				return fmt.Errorf("a chunk of %d bytes at byte %d of %d: %w", len(c.Bytes), offset, ref.Size, segue.ErrInternal)
			}

			chunks[i] = c.Bytes

			return nil
		})
	}

	if err := w.Wait(); err != nil {
		return nil, err
	}

	// Release the offer in the background. If that fails, it expires.
	go func() { _, _ = ask(context.WithoutCancel(w.ctx), &Request{ID: ref.ID, Offset: ref.Size}) }()

	return wire.Concat(chunks...), nil
}
