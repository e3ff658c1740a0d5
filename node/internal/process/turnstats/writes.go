package turnstats

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
)

// Writes are the turns that changed processes during some time.
type Writes struct {
	Count  uint64
	Sample []segue.Address // addresses of random writes, so a busy process appears repeatedly
}

// maxWriteSample is the length of [Writes].Sample.
const maxWriteSample = 32

// A writeWatch collects [Writes].
type writeWatch struct {
	mu   sync.Mutex
	seen Writes
}

// WatchWrites observes the writes on this node for a time. Calls must not overlap.
func (s *Stats) WatchWrites(ctx context.Context, d time.Duration) Writes {
	w := &writeWatch{}

	s.watch.Store(w)
	clock.Pause(ctx, d)
	s.watch.Store(nil)

	w.mu.Lock()
	defer w.mu.Unlock()

	seen := w.seen
	w.seen = Writes{} // a turn may still call w.add, which must not change the returned sample

	return seen
}

// add counts a write. A nil watch ignores it.
func (w *writeWatch) add(addr segue.Address) {
	if w == nil {
		return
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	w.seen.Count++

	if len(w.seen.Sample) < maxWriteSample {
		w.seen.Sample = append(w.seen.Sample, addr)
	} else if i := rand.Uint64N(w.seen.Count); i < maxWriteSample {
		w.seen.Sample[i] = addr
	}
}
