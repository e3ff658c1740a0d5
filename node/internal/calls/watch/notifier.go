package watch

import (
	"context"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node/internal/calls/router"
	"github.com/segue-cluster/segue/node/internal/core/wake"
)

const (
	maxBatch      = 1000             // notices in one request, which keeps it far below the size limit
	notifyTimeout = 10 * time.Second // how long their delivery is retried
)

// A notifier sends change notices to other nodes. At most one request to each node is in flight, and the notices
// that arrive meanwhile are batched.
type notifier struct {
	send func(ctx context.Context, to segue.NodeID, list []notice) error

	mu   sync.Mutex // guards the fields below
	due  map[segue.NodeID][]notice
	busy map[segue.NodeID]bool
	wake chan struct{}
}

func newNotifier(sendBatch func(context.Context, segue.NodeID, []notice) error) *notifier {
	return &notifier{send: sendBatch, due: map[segue.NodeID][]notice{}, busy: map[segue.NodeID]bool{}, wake: make(chan struct{}, 1)}
}

// enqueue queues a notice for a node, without blocking.
func (h *notifier) enqueue(to segue.NodeID, x notice) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.due[to] = append(h.due[to], x)
	wake.Signal(h.wake)
}

// run sends notices until ctx is done, and then waits for the requests in flight.
func (h *notifier) run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()

	for {
		h.mu.Lock()

		for to, list := range h.due {
			if h.busy[to] {
				continue
			}

			delete(h.due, to)
			h.busy[to] = true

			wg.Go(func() { h.flush(ctx, to, list) })
		}

		h.mu.Unlock()

		select {
		case <-h.wake:
		case <-ctx.Done():
			return
		}
	}
}

// flush sends notices to a node. It may drop them, because a subscriber polls again after maxQueryInterval.
func (h *notifier) flush(ctx context.Context, to segue.NodeID, list []notice) {
	limited, cancel := context.WithTimeout(ctx, notifyTimeout)
	defer cancel()

	for len(list) > 0 && limited.Err() == nil {
		part := list[:min(len(list), maxBatch)]

		switch err := h.send(limited, to, part); {
		case err == nil:
			list = list[len(part):]
		case !router.Retryable(err):
			list = nil
		default:
			clock.Pause(limited, router.MaxBackoff)
		}
	}

	h.mu.Lock()
	defer h.mu.Unlock()

	delete(h.busy, to)
	wake.Signal(h.wake)
}
