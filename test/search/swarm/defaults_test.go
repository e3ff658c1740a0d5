//go:build scenarios

package swarm_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

// withDefaults gives most seeds the default protection, except for those that are pinned to their explicit settings. It has its
// own source of random numbers, so that the other seeds keep their plans.
func withDefaults(p plan, pinned []uint64) plan {
	r := rand.New(rand.NewPCG(p.seed, 1<<44))
	if !chance(r, 55) || slices.Contains(pinned, p.seed) {
		return p
	}

	p.Defaults, p.Grows = true, chance(r, 50) && p.Nodes >= 3

	// The nodes are not told these. They are what the checks expect of the defaults.
	p.Level, p.Mirrors = node.DurabilitySync, true
	p.MirrorAll, p.Checkpoint = true, true
	p.Backups = backupSettings{Keep: node.DefaultBackupKeep}

	if !p.Strict { // TestSickMachine chooses these itself
		p.release.storage = pick(r, embedded, embedded, embedded, embedded, shared)
		p.release.automatic = true
	}

	return p
}

// setProtection makes a node volatile with the protection that the seed has drawn, unless the seed has the defaults.
func (w *world) setProtection(m *machine, cfg *node.Config) {
	if w.Defaults {
		w.networkHost(m).Build = m.release.build()

		return
	}

	cfg.Volatile, cfg.Checkpoint = true, w.Checkpoint
	cfg.Backups = node.BackupPolicy{Keep: w.Backups.Keep, Every: w.Backups.Every}

	if w.Mirrors && w.MirrorAll {
		cfg.Mirrors = 1
	}

	if m.release.storage != noStore {
		cfg.Durability = w.Level
	}
}

func (f features) mirrorOption() node.KindOption {
	switch {
	case f.Defaults:
		return func(*node.Kind) {}
	case f.Mirrors:
		return node.Mirrors(1)
	}

	return node.Mirrors(0)
}

// leastStorage returns the storage of a node that is given no store.
func (f features) leastStorage() storage {
	if f.Defaults {
		return embedded
	}

	return noStore
}

// withGrowth adds the step in which a cluster gets the rest of its nodes. No other step may be put before it.
func withGrowth(p plan) plan {
	if !p.Grows {
		return p
	}

	r, s := rand.New(rand.NewPCG(p.seed, 1<<44+1)), step{name: "growth", run: (*world).grow}
	if chance(r, 60) {
		s.fault = drawFault(r, faults())
	}

	p.steps = slices.Insert(p.steps, 0, s)

	return p
}

// grow adds nodes to a sole one that serves, together or one at a time.
func (w *world) grow() {
	for missing := w.Nodes - len(w.machines); missing > 0; missing-- {
		w.provision(1, w.release)
		w.mayStrike(missing + 1)
		w.sleep(pick(w.rand, 0, upTo(w.rand, 4*time.Second)))
	}
}

// awaitVoters requires that three nodes with the defaults have three voters, however many of them formed the cluster.
func (w *world) awaitVoters() {
	if !w.Defaults || len(w.machines) < 3 {
		return
	}

	w.await("three voters", func() error {
		return w.ask(func(_ context.Context, _ *admin.Client, s admin.Status) error {
			return unless(s.VotersHealthy == 3, "%d are healthy: %q", s.VotersHealthy, s.Reasons)
		})
	})
}

func TestDefaultsAreDrawnMostOften(t *testing.T) {
	t.Parallel()

	const seeds = 1000

	for name, draw := range map[string]func(uint64) plan{
		"swarm": drawSwarmPlan,
		"sick":  func(seed uint64) plan { return drawSickPlan(seed).plan },
	} {
		count := 0

		for seed := range uint64(seeds) {
			if draw(seed).Defaults {
				count++
			}
		}

		if count <= seeds/2 {
			t.Errorf("%s: %d of %d seeds have the defaults, want most", name, count, seeds)
		}
	}
}
