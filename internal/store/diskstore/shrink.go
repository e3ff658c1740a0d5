package diskstore

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
)

const (
	minWaste   = 32 << 20 // free pages of a file that are not worth a copy
	shrinkRest = 20       // after a copy that a commit has outdated, the store rests this many times as long
	// A copy begins after shrinkWait, since the free pages may soon be used again, or the rest be deleted too.
	shrinkWait = time.Minute
	// A copy that has failed, for lack of space or because of damage, is tried again after shrinkRetry.
	shrinkRetry = 10 * time.Minute
)

// A shrinker runs [Store.shrink] in the background.
type shrinker struct {
	mu      sync.Mutex // guards the fields below
	cancel  context.CancelFunc
	done    chan struct{} // closed when the latest run has ended; nil before the first
	stopped int           // callers of stop that have not resumed
}

// start begins a run, unless one is under way.
func (k *shrinker) start(run func(context.Context)) {
	k.mu.Lock()
	defer k.mu.Unlock()

	if k.done != nil {
		select {
		case <-k.done:
		default:
			return
		}
	}

	if k.stopped > 0 {
		return
	}

	ctx, cancel := context.WithCancel(context.Background()) //nolint:forbidigo // the run outlasts the Write that starts it
	done := make(chan struct{})
	k.cancel, k.done = cancel, done

	go func() {
		defer close(done)
		defer cancel()

		run(ctx)
	}()
}

// stop ends any run, and prevents another until resume is called.
func (k *shrinker) stop() (resume func()) {
	k.mu.Lock()
	defer k.mu.Unlock()

	k.stopped++

	if k.done != nil {
		k.cancel()
		<-k.done
	}

	return func() {
		k.mu.Lock()
		defer k.mu.Unlock()

		k.stopped--
	}
}

func (s *Store) shrinkIfWasteful() {
	if _, wasteful := s.space.wasteful(); wasteful {
		s.shrinker.start(s.shrink)
	}
}

// shrink replaces a wasteful file by a copy, until that succeeds or ctx ends. Writes continue in the log meanwhile.
func (s *Store) shrink(ctx context.Context) {
	for rest := shrinkWait; clock.Pause(ctx, rest); {
		used, wasteful := s.space.wasteful()
		if !wasteful {
			return
		}

		began := time.Now()

		c, err := s.copyFile(ctx, keptSpans(nil), used)
		if err == nil {
			err = s.exclusive(ctx, func() error {
				_ = s.log.awaitFold() // a fold that succeeds outdates the copy

				if err := s.adopt(c, s.changes.Load()); err != nil {
					return err
				}

				return s.syncRename()
			})

			c.discard()
			s.MeasureSpace()
		}

		switch {
		case err == nil:
			return
		case errors.Is(err, errOutdated):
			rest = max(shrinkRest*time.Since(began), time.Second)
		default:
			rest = shrinkRetry
		}
	}
}
