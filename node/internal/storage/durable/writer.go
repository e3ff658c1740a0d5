package durable

import (
	"context"
	"time"

	"github.com/segue-cluster/segue/handoff"
)

const (
	probeEvery   = time.Second     // between two checks of an idle shared store
	closeTimeout = 5 * time.Second // for the last commit
)

// A Writer is the [handoff.Journal] of a node. Call [Writer.Open] first.
type Writer struct {
	*backend
	*pendingWrites
	*scrubber
	*loader
	*committer
}

// NewWriter returns a writer with an empty queue.
func NewWriter(cfg Config) *Writer {
	w := &Writer{backend: newBackend(cfg)}
	w.pendingWrites = &pendingWrites{backend: w.backend, wake: make(chan struct{}, 1)}
	w.scrubber = newScrubber(w.pendingWrites)
	w.loader = &loader{backend: w.backend, pending: w.pendingWrites, scrub: w.scrubber}
	w.committer = newCommitter(w.loader)

	return w
}

var _ handoff.Journal = (*Writer)(nil)

// Lag returns the age of the oldest write that is being committed.
func (w *Writer) Lag() time.Duration {
	if oldest := w.oldest.Load(); oldest != 0 {
		return time.Duration(w.Lifecycle.Clock() - oldest)
	}

	return 0
}

type timedCommit struct {
	ended time.Time
	took  time.Duration
}

// LastCommit returns how long the latest commit took, or 0 if that was too long ago to say anything about the disk.
func (w *Writer) LastCommit() time.Duration {
	const telling = 10 * time.Second

	if c := w.latest.Load(); c != nil && time.Since(c.ended) < telling {
		return max(c.took, 1)
	}

	return 0
}

// Run commits writes until ctx is done, and then those that remain. It abandons a store that hangs.
func (w *Writer) Run(ctx context.Context) error {
	select {
	case <-w.Lifecycle.Started:
	case <-ctx.Done():
		return nil
	}

	committing, abandon := context.WithCancel(context.WithoutCancel(ctx))
	defer abandon()

	done := make(chan struct{})

	go func() {
		defer close(done)
		defer w.tasks.Wait()

		if w.start(ctx) {
			signOff := w.startHeartbeat(committing)

			w.tasks.Go(func() { w.publish(ctx) })
			w.commitAll(ctx, committing)
			signOff()
		}

		if w.savedPosition != nil {
			_ = w.savedPosition.Close() // the file is best effort, and never synced
		}
	}()

	<-ctx.Done()

	select {
	case <-done:
	case <-time.After(closeTimeout):
		w.Log.ErrorContext(ctx, "failed to finish the last writes to the store; no sync write among them was acknowledged",
			"err", w.Fault())
	}

	return nil
}
