//go:build simulation

package sim_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/segue-cluster/segue/node"
)

// Harmless timers and messages survive the crashes or partitions of two successive owners. None is lost or duplicated.
func TestHarmlessHandlers(t *testing.T) {
	t.Run("killed", func(t *testing.T) { outlive(t, (*server).kill) })
	t.Run("cut off", func(t *testing.T) {
		outlive(t, func(s *server) {
			s.cutOff()
			time.Sleep(cutFor) // simulated
		})
	})
}

func outlive(t *testing.T, fail func(*server)) {
	t.Helper()

	const beats, processes = 1000, 16

	p := deadlyPlan((*server).kill)
	p.rounds = []round{{script: func(ctx context.Context, w *world) error {
		for i := range processes {
			if _, err := node.Call[struct{}](ctx, w.servers[0].current().Node.Node, fmt.Sprintf("%s/%d", deadlyName, i), beat{beats}); err != nil {
				return err
			}
		}

		for _, s := range w.servers[:2] {
			if _, err := w.within(ctx, time.Minute, func(ctx context.Context) error { return w.mirroredAll(ctx) }); err != nil {
				return err
			}

			fail(s)
		}

		_, err := w.within(ctx, time.Minute, func(ctx context.Context) error {
			for i := range 2 * processes {
				process := fmt.Sprintf("%s/%s%d", deadlyName, [...]string{"", "of-"}[i%2], i/2)
				if got, err := node.Call[deadly](ctx, w.servers[2].current().Node.Node, process, peek{}); err != nil || got.Turns != beats {
					return fmt.Errorf("%s had %d turns, want %d: %w", process, got.Turns, beats, err)
				}
			}

			return nil
		})

		return err
	}}}

	simulate(t, p).check(t)
}
