//go:build scenarios

package storage_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store/memstore"
)

// After a crash of all nodes, old and new processes serve without an operator, who is told of the possible loss.
func TestIdleProcessesSurviveAClusterCrash(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		s := open(t, setup{machines: "abc", flags: guideFlags})
		nodes := s.Nodes()
		s.Kill(nodes...)
		s.restart(nodes...)

		if got := s.observe("cart"); got != admin.LosesNothing {
			t.Errorf("the crash lost %s", got)
		}

		_, err := s.call("cart", keys, "add")
		must(t, err)
		s.Advance(10 * time.Second)

		losses, err := s.Node(0).Admin().Losses(t.Context())
		must(t, err)
		t.Logf("%+v", losses[0])

		status := s.status()
		if reasons := strings.Join(status.Reasons, "; "); reasons != "8 shards have unaccepted losses" || len(losses) != 8 {
			t.Errorf("the status is %s, %q, with the losses %+v; want a possible loss in each shard", status.Health, reasons, losses)
		}
	})
}

// A shard that lacks its mirror waits for the store, so the crash of its owner loses nothing and reports nothing.
func TestUnmirroredAsyncWritesSurviveACrash(t *testing.T) {
	t.Parallel()

	for name, tc := range map[string]struct {
		flags     string
		hadMirror bool
		loses     admin.Exposure
	}{
		"sole node":       {loses: admin.LosesNothing},
		"last node":       {hadMirror: true, loses: admin.LosesNothing},
		"without mirrors": {flags: " --mirrors 0", loses: admin.LosesRecentWrites},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := open(t, setup{machines: "a", flags: guideFlags + tc.flags, adjust: slowDisks()})

				if tc.hadMirror {
					cfg := s.configs[s.Node(0)]
					cfg.Name, cfg.DataDir = "second", t.TempDir()
					cfg.Expect = 0

					second := s.launch(cfg)
					s.Await("all shards have mirrors", func() bool { return s.status().Shards.Mirrored == 8 })
					s.write()
					s.MustStop(second)
				}

				s.crash(s.Node(0))

				got := s.observe("cart")
				losses, err := s.Node(0).Admin().Losses(t.Context())
				must(t, err)

				if got != tc.loses || (got == admin.LosesNothing) != (len(losses) == 0) {
					t.Errorf("the crash lost %s, with the records %+v; want %s", got, losses, tc.loses)
				}
			})
		})
	}
}

// No write has preceded its sync since the first crash, so a second one has nothing to report.
func TestPossibleLossIsReportedOnce(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		s := open(t, setup{machines: "a", flags: guideFlags + " --mirrors 0"})
		crash := func() int {
			s.crash(s.Node(0))
			s.observe("cart") // waits until every shard is loaded

			losses, err := s.Node(0).Admin().Losses(t.Context())
			must(t, err)

			return len(losses)
		}

		cfg := s.configs[s.Node(0)]
		cfg.Mirrors = 1
		s.configs[s.Node(0)] = cfg

		if first, second := crash(), crash(); first == 0 || second != first {
			t.Errorf("%d losses are recorded after the first crash and %d after the second; want some, and no more", first, second)
		}
	})
}

// slowDisks gives each data directory a store that lags, and that a kill leaves without its unsynced writes.
func slowDisks() func(*prodSite, *node.Config) {
	disks := map[string]*memstore.Disk{}

	return func(_ *prodSite, cfg *node.Config) {
		if disks[cfg.DataDir] == nil {
			disks[cfg.DataDir] = memstore.New(memstore.Config{})
		}

		cfg.Store = slowStore{disks[cfg.DataDir].Open()}
	}
}

// The store of a deleted pod is deleted with it. The cluster must not wait for that store, because the mirrors have all the state.
func TestReplacingANodeAndItsStoreNeedsNoOperator(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		s := open(t, setup{machines: "abc", flags: guideFlags + " --checkpoint=false"})
		victim := s.Node(0)
		s.kill(victim)

		cfg := s.configs[victim]
		cfg.Name, cfg.DataDir = "replacement", t.TempDir()
		cfg.Expect = 0
		s.WaitReady(s.launch(cfg))

		if got := s.observe("cart"); got != admin.LosesNothing {
			t.Errorf("the replacement lost %s", got)
		}

		s.Advance(time.Minute)
		s.expectHealthy()
	})
}

// An installation without durability can add the store, by a restart on its checkpoints or by a rollout.
func TestAddingAsyncKeepsTheState(t *testing.T) {
	t.Parallel()

	for name, enable := range map[string]func(*prodSite){
		"restart": func(s *prodSite) {
			nodes := s.Nodes()
			s.MustStop(nodes...)

			for _, n := range nodes {
				cfg := s.configs[n]
				cfg.Durability = node.DurabilityAsync
				s.launch(cfg)
			}

			s.WaitReady(s.Nodes()...)
		},
		"rollout": func(s *prodSite) {
			old := s.Nodes()
			s.flags = guideFlags + " --rollout-bake 3s"
			s.WaitReady(s.deploy("1.1.0", 0)...)
			s.MustStop(old...)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := open(t, setup{machines: "abc", flags: memoryFlags})
				enable(s)
				s.Advance(15 * time.Second)
				s.expectHealthy()

				nodes := s.Nodes()
				s.Kill(nodes...)
				s.restart(nodes...)

				if got := s.observe("cart"); got != admin.LosesNothing {
					t.Errorf("a crash of all nodes then lost %s", got)
				}
			})
		})
	}
}

func (s *prodSite) expectHealthy() {
	s.t.Helper()

	if status := s.status(); status.Health != admin.Healthy {
		s.t.Errorf("the status is %s: %q", status.Health, status.Reasons)
	}
}
