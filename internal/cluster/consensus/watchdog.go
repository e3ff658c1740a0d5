package consensus

import (
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/sabotage"
)

// StallLimit is how long a store operation may take before the disk counts as stalled.
// Only time in which this process runs is counted,
// so that a suspended or starved process does not mistake the delay for a hung disk and lose
// its in-memory state.
const StallLimit = 5 * time.Second

// LongStallLimit is how long a node waits for its disk, unless [Config].HoldsState extends the wait. Leases
// need no disk, so it keeps serving its shards and only misses new log entries.
const LongStallLimit = 12 * StallLimit

// stallStep is the interval at which a pending operation is checked.
const stallStep = 250 * time.Millisecond

// A watchdog runs disk operations, detects stalls and makes the first failure permanent.
type watchdog struct {
	path   string
	logger *slog.Logger

	// failed is closed by the first failure.
	failed chan struct{}
	// delayed signals that an operation has been pending for another stallStep.
	delayed changeSignal

	// awaited reports whether the node is running.
	awaited func() bool
	// holdsState is [Config].HoldsState. It is set before awaited first returns true.
	holdsState func() bool

	mu      sync.Mutex // guards the fields below
	cause   error      // the first failure
	closed  bool
	onFatal func(error)                   // set once
	late    map[*time.Timer]time.Duration // elapsed time of each slow operation, keyed by its timer
}

func newWatchdog(path string, logger *slog.Logger, awaited func() bool) *watchdog {
	return &watchdog{path: path, logger: logger, awaited: awaited, failed: make(chan struct{}), late: map[*time.Timer]time.Duration{}}
}

// check returns an error if the store has failed or is closed.
func (w *watchdog) check() error {
	w.mu.Lock()
	defer w.mu.Unlock()

	switch {
	case w.cause != nil:
		return w.cause
	case w.closed:
		return errClosed
	}

	return nil
}

// attach registers the callback for the first failure.
func (w *watchdog) attach(onFatal func(error)) error {
	w.mu.Lock()
	defer w.mu.Unlock()

	switch {
	case w.cause != nil:
		return w.cause
	case w.closed:
		return errClosed
	}

	w.onFatal = onFatal

	return nil
}

// fail permanently fails the store with err, unless it has already failed. It returns the first failure.
func (w *watchdog) fail(err error) error {
	w.mu.Lock()

	if w.cause != nil {
		defer w.mu.Unlock()

		return w.cause
	}

	w.cause = err
	onFatal := w.onFatal
	close(w.failed)
	w.mu.Unlock()

	w.logger.Error("the Raft store failed; rejecting all further operations", "error", err)

	if onFatal != nil {
		onFatal(err)
	}

	return err
}

// run executes op, unless the store has failed. If the store fails meanwhile, run returns that failure even if op
// succeeds. An error that matches ErrDamaged or ErrDisk fails the store; any other is returned unchanged.
func (w *watchdog) run(what string, op func() error) error {
	if err := w.check(); err != nil {
		return err
	}

	end := w.watch(what)
	defer end()

	err := sabotage.Disk(w.path)
	if err == nil {
		err = guarded(w.path, op)
	}

	if errors.Is(err, ErrDamaged) || errors.Is(err, ErrDisk) {
		return w.fail(fmt.Errorf("%s: %w", what, err))
	}

	select {
	case <-w.failed:
		return w.check()
	default:
		return err
	}
}

// mayFail reports whether [LongStallLimit] applies at present.
func (w *watchdog) mayFail() bool { return !w.awaited() || w.holdsState == nil || !w.holdsState() }

// watch fails the store if an operation exceeds its limit. Call end when the operation returns.
func (w *watchdog) watch(what string) (end func()) {
	var (
		step  *time.Timer
		ended bool // guarded by w.mu
	)

	step = time.AfterFunc(StallLimit, func() {
		w.mu.Lock()

		if ended {
			w.mu.Unlock()

			return
		}

		w.late[step] += stallStep
		took := w.late[step]
		w.mu.Unlock()

		w.delayed.broadcast()

		if took >= LongStallLimit && w.mayFail() {
			_ = w.fail(fmt.Errorf("%s: %s took longer than %v: %w", w.path, what, LongStallLimit, ErrStalled)) // fail reports it

			return
		}

		if took == StallLimit {
			w.logger.Error("data directory's disk is stalled: do not stop this node until it recovers", "operation", what)
		}

		step.Reset(stallStep)
	})
	step.Reset(stallStep) // set the real interval only once step is assigned, because the callback reads it

	return func() {
		step.Stop()

		w.mu.Lock()
		defer w.mu.Unlock()

		ended = true
		if w.late[step] >= StallLimit {
			w.logger.Info("data directory's disk recovered", "operation", what)
		}

		delete(w.late, step)
	}
}

// waits returns the elapsed time of the slowest pending operation, as a multiple of stallStep.
func (w *watchdog) waits() (longest time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()

	for _, took := range w.late {
		longest = max(longest, took)
	}

	return longest
}

// guarded runs op, which reads a memory-mapped file, and converts a panic to [ErrDamaged]. A truncated file, an
// I/O error and a corrupt page all cause panics.
func guarded(path string, op func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))

	defer func() {
		if p := recover(); p != nil {
			err = damaged(path, "reading the file panicked: %q", fmt.Sprint(p))
		}
	}()

	return op()
}
