package consensus

import "sync"

// A changeSignal wakes all goroutines that wait for a change. Signaling never blocks, and several signals may be
// coalesced.
type changeSignal struct {
	mu sync.Mutex    // guards the field below
	ch chan struct{} // closed by the next signal; nil if there are no waiters
}

// next returns a channel that the next signal closes.
func (b *changeSignal) next() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.ch == nil {
		b.ch = make(chan struct{})
	}

	return b.ch
}

func (b *changeSignal) broadcast() {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.ch != nil {
		close(b.ch)
		b.ch = nil
	}
}
