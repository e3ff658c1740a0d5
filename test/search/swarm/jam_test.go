//go:build scenarios

package swarm_test

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node"
)

type (
	jammed    struct{ Writes int }
	writeJam  struct{ Hang bool }
	countJams struct{}
)

func drawsJam(seed uint64) bool { return seed%100 == 11 }

// withJam appends the reset of a hung process to some seeds, which keeps the steps of known seeds.
func withJam(p plan) plan {
	if drawsJam(p.seed) && !p.steps[len(p.steps)-1].last {
		p.steps = append(p.steps, step{name: "reset a hung process in a rollout", run: (*world).resetHungProcess})
	}

	return p
}

func (w *world) withJamKind(kinds []node.Kind) []node.Kind {
	if !drawsJam(w.plan.seed) {
		return kinds
	}

	mirrors := node.Mirrors(0)
	if w.Defaults {
		mirrors = w.mirrorOption()
	}

	return append(kinds, node.NewKind(schema.MustDefine[jammed]("jam", 1), mirrors,
		node.On("write", func(_ *node.Turn, j *jammed, m writeJam) (struct{}, error) {
			j.Writes++

			for m.Hang && !w.unjammed.Load() && w.t.Context().Err() == nil {
				clock.Pause(w.t.Context(), time.Second)
			}

			return struct{}{}, nil
		}),
		node.Query("count", func(_ *node.Turn, j *jammed, _ countJams) (jammed, error) { return *j, nil })))
}

// resetHungProcess gives up a process that keeps its shard from moving. The audit checks its neighbours.
func (w *world) resetHungProcess() {
	const address = "jam/1"

	r := rand.New(rand.NewPCG(w.plan.seed, 1<<41))

	w.releases++
	to := release{serial: w.releases, version: w.release.version, storage: w.release.storage}
	old := w.machines
	added := w.provision(w.Nodes, to)
	w.awaitReady(added...)

	entry := added[0].run.Node.Node

	w.call(address, writeJam{}, nil)
	w.aside(time.Second, func(ctx context.Context) error {
		_, err := node.Call[struct{}](ctx, entry, address, writeJam{Hang: true})

		return err
	})

	revision := w.startRollout(to, false)
	w.sleep(10*time.Second + upTo(r, 2*time.Second))
	w.command("reset "+address, func(ctx context.Context, c *admin.Client) (admin.Rollout, error) {
		_, err := c.ResetProcess(ctx, address)

		return admin.Rollout{}, err
	})

	if !w.outcome(revision, to) {
		w.fatalf("stuck", "the rollout has not completed after the reset of %s", address)
	}

	w.unjammed.Store(true) // its late result must not count
	w.sleep(time.Second)
	w.await(address+" to be empty", func() error {
		return w.aside(time.Second, func(ctx context.Context) error {
			got, err := node.Call[jammed](ctx, entry, address, countJams{})

			return unless(err == nil && got.Writes == 0, "it has %d writes: %v", got.Writes, err)
		})
	})

	w.adopt(true, to, old, added)
}
