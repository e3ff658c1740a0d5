package health

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/file/checkpoint"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
)

// Pacing of a [CheckpointCheck].
const (
	probeEvery   = 2 * time.Second
	measureEvery = 10 * time.Second // pause between two estimates
	probeGrace   = time.Second      // how long a stopping node waits for a probe, which hangs on a stalled disk
)

// A CheckpointCheck finds out, while the node still serves, whether a stop could write its checkpoint.
type CheckpointCheck struct {
	Dir       string // "" if a stop writes no checkpoint, which disables the check
	Lifecycle *lifecycle.State
	Free      func() (bytes uint64, known bool)
	Measure   func(context.Context) uint64 // estimates the size of the records
	Log       *slog.Logger

	needed  atomic.Uint64
	problem atomic.Pointer[string]
}

// Needed returns the disk space that a checkpoint would need, in bytes. It is 0 before the first estimate.
func (c *CheckpointCheck) Needed() uint64 { return c.needed.Load() }

// Problem returns why a checkpoint would fail, or "".
func (c *CheckpointCheck) Problem() string {
	if text := c.problem.Load(); text != nil {
		return *text
	}

	return ""
}

// Source returns the check through which the [Monitor] tells all nodes about the problem.
func (c *CheckpointCheck) Source() Source {
	return Source{Name: "checkpoint", Stalled: func(context.Context, time.Duration) string { return c.Problem() }}
}

// Run checks until ctx is done or the node begins to stop, when the checkpoint itself uses up the space.
func (c *CheckpointCheck) Run(ctx context.Context) {
	if c.Dir == "" {
		return
	}

	every := func(pause time.Duration, f func()) {
		for clock.Pause(ctx, pause) && !c.Lifecycle.Draining.Load() {
			f()
		}
	}

	var measuring sync.WaitGroup
	defer measuring.Wait()

	// The probes wait neither for the node to join nor for an estimate, which takes minutes for a large state.
	measuring.Go(func() {
		if c.Lifecycle.Wait(ctx) == nil {
			every(measureEvery, func() { c.needed.Store(checkpoint.Space(c.Measure(ctx))) })
		}
	})
	every(probeEvery, func() { c.check(ctx) })
}

func (c *CheckpointCheck) check(ctx context.Context) {
	found := make(chan string, 1)

	go func() { found <- c.diagnose() }()

	select {
	case problem := <-found:
		switch before := c.Problem(); {
		case problem != "" && before == "":
			c.Log.WarnContext(ctx, "a stop could not write its checkpoint", "because", problem)
		case problem == "" && before != "":
			c.Log.InfoContext(ctx, "a stop can write its checkpoint again")
		}

		c.problem.Store(&problem)
	case <-ctx.Done():
		select {
		case <-found:
		case <-time.After(probeGrace):
		}
	}
}

func (c *CheckpointCheck) diagnose() string {
	if free, known := c.Free(); known && free < c.Needed() {
		return fmt.Sprintf("a checkpoint would not fit: it needs about %d MiB, and %s has %d MiB free; free space before stopping the node",
			c.Needed()>>20, c.Dir, free>>20)
	}

	if err := checkpoint.Probe(c.Dir); err != nil {
		return fmt.Sprintf("a checkpoint could not be written: %v; make the directory writable before stopping the node", err)
	}

	return ""
}
