package workload

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
)

// ErrNoWrites is returned for a run that proves nothing, because no write was acknowledged.
var ErrNoWrites = errors.New("no write was acknowledged")

// A Picker chooses the campaign (a process) for a writer's next donation (a write). Donations to the same campaign
// are sent one at a time.
type Picker func() *Campaign

// RoundRobin divides the campaigns among at most n writers, each of which cycles through its share.
func RoundRobin(campaigns []*Campaign, n int) []Picker {
	var pickers []Picker

	for share := range slices.Chunk(campaigns, max(1, (len(campaigns)+n-1)/n)) {
		turn := -1

		pickers = append(pickers, func() *Campaign {
			turn++

			return share[turn%len(share)]
		})
	}

	return pickers
}

// Traffic describes donations in the background.
type Traffic struct {
	// Writers has one element for each concurrent writer.
	Writers []Picker
	// Pause is the time between two donations of a writer. Its first donation waits for a random fraction of
	// Pause.
	Pause time.Duration
	// Tolerate reports whether a donation may fail with this error. [ErrMismatch] and a [Missing]
	// process are never tolerated. Default: every donation must succeed.
	Tolerate func(*Campaign, error) bool
}

func (t Traffic) tolerates(c *Campaign, err error) bool {
	return t.Tolerate != nil && !errors.Is(err, ErrMismatch) && !Missing(err) && t.Tolerate(c, err)
}

// Start donates until stop is called, ctx ends or a donation fails. Stop waits for the calls in
// progress and may be called repeatedly. A failure goes to [Config.OnFailure] and fails
// [Workload.Check], as does traffic that is stopped before any of its writes was acknowledged.
func (w *Workload) Start(ctx context.Context, t Traffic) (stop func()) {
	var (
		running      sync.WaitGroup
		acknowledged atomic.Bool
	)

	active, cancel := context.WithCancel(ctx)

	for _, pick := range t.Writers {
		running.Go(func() {
			for pause := rand.N(t.Pause + 1); clock.Pause(active, pause); pause = t.Pause {
				c := pick()

				err := w.Donate(ctx, c)
				if err == nil {
					acknowledged.Store(true)
				} else if ctx.Err() == nil && !t.tolerates(c, err) {
					w.fail(err)
					cancel()
				}
			}
		})
	}

	return sync.OnceFunc(func() {
		cancel()
		running.Wait()

		if !acknowledged.Load() {
			w.fail(ErrNoWrites)
		}
	})
}

// fail records and reports the first failure.
func (w *Workload) fail(err error) {
	w.mu.Lock()

	first := w.failure == nil
	if first {
		w.failure = err
	}

	w.mu.Unlock()

	if first && w.cfg.OnFailure != nil {
		w.cfg.OnFailure(err)
	}
}
