package health_test

import (
	"context"
	"log/slog"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
	"github.com/segue-cluster/segue/node/internal/operate/health"
)

func TestCheckpointThatWouldNotFit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var free atomic.Uint64

		c := &health.CheckpointCheck{
			Dir:       t.TempDir(),
			Lifecycle: &lifecycle.State{Started: make(chan struct{})},
			Free:      func() (uint64, bool) { return free.Load() << 20, true },
			Measure:   func(context.Context) uint64 { return 120 << 20 },
			Log:       slog.New(slog.DiscardHandler),
		}
		close(c.Lifecycle.Started)

		go c.Run(t.Context())

		for _, step := range []struct {
			free           uint64 // MiB
			stopping, warn bool
		}{{200, false, false}, {121, false, true}, {200, false, false}, {50, true, false}} {
			free.Store(step.free)
			c.Lifecycle.Draining.Store(step.stopping)
			time.Sleep(15 * time.Second)

			if got := c.Problem(); (got != "") != step.warn || strings.Contains(got, "would not fit") != step.warn {
				t.Errorf("%+v: Problem() = %q", step, got)
			}
		}
	})
}

func TestDirectoryIsProbedBeforeTheNodeJoins(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := &health.CheckpointCheck{
			Dir:       filepath.Join(t.TempDir(), "missing"),
			Lifecycle: &lifecycle.State{Stopped: make(chan struct{})},
			Free:      func() (uint64, bool) { return 0, false },
			Log:       slog.New(slog.DiscardHandler),
		}
		defer synctest.Wait()
		defer close(c.Lifecycle.Stopped) // without a cluster, a wait for the start must not end with the context

		go c.Run(t.Context())

		time.Sleep(5 * time.Second)

		if got := c.Problem(); !strings.Contains(got, "could not be written") {
			t.Errorf("Problem() = %q", got)
		}
	})
}
