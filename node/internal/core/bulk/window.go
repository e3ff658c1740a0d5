package bulk

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node/internal/core/wake"
)

// MaxInFlight limits the bytes of a window's operations, unless it runs only one. No window exceeds its width while
// all windows of the node together hold that much.
const MaxInFlight = 8 << 20

// minCost is the least that an operation counts, in bytes. It limits the number of small operations.
const minCost = 8 << 10

// A Link is the way to the nodes that the operations of a [Window] wait for.
type Link struct {
	// Ping makes an empty round trip on the connections that the operations share with calls.
	Ping func(context.Context) error
	// InFlight counts the bytes in all windows of this node.
	InFlight *atomic.Int64
}

// A Window runs operations that wait for other nodes. Between neighbors it runs a fixed number at a time, its width.
// Over a distance it runs as many more as the link carries without delaying calls. The first error cancels all of them.
//
// One goroutine uses a window, except for [Window.RoundTrip].
type Window struct {
	ctx     context.Context
	cancel  context.CancelCauseFunc
	link    Link
	width   int
	changed chan struct{} // wakes [Window.Ready]
	started chan struct{} // wakes [Window.probe]
	due     time.Time     // earliest start of the next operation beyond the width

	operations, prober sync.WaitGroup

	mu      sync.Mutex // guards the fields below
	flow    flow
	pinged  time.Time // when the unanswered ping was sent; zero if there is none
	running int
	bytes   int
}

// NewWindow returns a window, which measures its link until [Window.Stop].
func NewWindow(ctx context.Context, link Link, width int) *Window {
	ctx, cancel := context.WithCancelCause(ctx)

	w := &Window{ctx: ctx, cancel: cancel, link: link, width: width, changed: make(chan struct{}, 1), started: make(chan struct{}, 1)}
	w.prober.Go(w.probe)

	return w
}

// probe pings once, and then for as long as operations start, until the other nodes prove to be neighbors.
func (w *Window) probe() {
	const retryAfter = time.Second

	for distant := true; distant && w.ctx.Err() == nil; {
		w.mu.Lock()
		w.pinged = time.Now()
		w.mu.Unlock()

		if w.link.Ping(w.ctx) != nil {
			clock.Pause(w.ctx, retryAfter)

			continue
		}

		w.mu.Lock()
		w.flow.probed(time.Since(w.pinged))
		w.pinged, distant = time.Time{}, w.flow.distant()
		w.mu.Unlock()

		wake.Signal(w.changed)

		select {
		case <-w.started:
		case <-w.ctx.Done():
		}
	}
}

// RoundTrip returns the shortest and the latest round trip of the link. Both are 0 unless it is known to be distant.
func (w *Window) RoundTrip() (least, latest time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if !w.flow.distant() {
		return 0, 0
	}

	return w.flow.least, w.flow.latest
}

// Ready waits until an operation of this size could start, and returns the window's error. A caller uses it before it
// allocates the operation's data.
func (w *Window) Ready(bytes int) error {
	for w.ctx.Err() == nil && !w.fits(max(bytes, minCost)) {
		select {
		case <-w.changed:
		case <-w.ctx.Done():
		}
	}

	return context.Cause(w.ctx)
}

func (w *Window) fits(cost int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.running < w.width {
		return w.running == 0 || w.bytes+cost <= MaxInFlight
	}

	overdue := !w.pinged.IsZero() && w.flow.delayed(time.Since(w.pinged))

	return !overdue && w.bytes+cost <= w.flow.limit && int(w.link.InFlight.Load())+cost <= MaxInFlight
}

// Go waits for room, and starts an operation that holds this many bytes. If the window has an error, Go returns that instead.
func (w *Window) Go(bytes int, operation func(context.Context) error) error {
	cost := max(bytes, minCost)

	if wait := time.Until(w.due); wait > time.Millisecond { // timers are no more exact
		clock.Pause(w.ctx, wait)
	}

	if err := w.Ready(cost); err != nil {
		return err
	}

	began := time.Now()

	w.link.InFlight.Add(int64(cost))
	w.mu.Lock()
	w.running++
	w.bytes += cost
	inFlight := w.bytes

	if w.running > w.width {
		w.due = began.Add(max(w.due.Sub(began), 0) + w.flow.gap(cost))
	}

	w.mu.Unlock()
	wake.Signal(w.started)

	w.operations.Go(func() {
		if err := operation(w.ctx); err != nil {
			w.cancel(err)
		}

		w.link.InFlight.Add(-int64(cost))
		w.mu.Lock()
		w.flow.completed(cost, inFlight, time.Since(began))
		w.running--
		w.bytes -= cost
		w.mu.Unlock()

		wake.Signal(w.changed)
	})

	return nil
}

// Wait waits until no operation runs, and returns the first error.
func (w *Window) Wait() error {
	w.operations.Wait()

	return context.Cause(w.ctx)
}

// Stop cancels the running operations and waits for them.
func (w *Window) Stop() {
	w.cancel(nil)
	w.operations.Wait()
	w.prober.Wait()
}
