//go:build scenarios

package service_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store"
)

// afterLossOfAllNodes runs f on a database that has one write to each key, and whose cluster is gone. Its argument
// configures a node that ignores the database, with the embedded store or with none.
func afterLossOfAllNodes(t *testing.T, f func(s *site, ignoring node.Config)) {
	t.Helper()

	for name, durability := range map[string]node.Durability{"embedded": node.DurabilitySync, "volatile": ""} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t, true)
				first := s.start(release("1.0.0"))
				eachKey(func(key string) { add(t, first, key, 1) })
				s.crash()

				cfg := release("1.0.1")
				cfg.Name = "ignoring"
				cfg.Durability, cfg.DataDir = durability, t.TempDir()
				f(s, cfg)
			})
		})
	}
}

// wantResumed requires that a node serves the state of [afterLossOfAllNodes].
func wantResumed(s *site, n *seguetest.Node) {
	s.t.Helper()
	s.WaitReady(n)
	eachKey(func(key string) { add(s.t, n, key, 2) })
	s.wantNoLosses()

	if status, err := n.Admin().Status(s.t.Context()); err != nil || status.Store == nil || status.Store.Empty {
		s.t.Errorf("the store's origin is %+v, %v", status.Store, err)
	}
}

// launchKeepers forms a cluster that expects three hosts, and has none.
func launchKeepers(s *site) {
	for range 3 {
		s.Launch(node.Config{Expect: 3})
	}

	s.WaitReady(s.Nodes()...)
}

func TestFirstOwnersHaveTheDatabase(t *testing.T) {
	afterLossOfAllNodes(t, func(s *site, ignoring node.Config) {
		launchKeepers(s)
		stray := s.Launch(ignoring)
		s.Advance(time.Second)

		wantResumed(s, s.Launch(on(s.t, s.database, "fixed", release("2.0.0"))))

		if probe(s.t, stray, "/readyz") == "" {
			s.t.Error("the node without the database is ready")
		}
	})
}

func TestNodeWithoutItsRequiredStoreIsNoFirstOwner(t *testing.T) {
	for _, auto := range []bool{false, true} {
		t.Run(fmt.Sprint("auto=", auto), func(t *testing.T) {
			afterLossOfAllNodes(t, func(s *site, ignoring node.Config) {
				ignoring.RequireSharedStore, ignoring.AutoRollout = true, auto
				wantUnready(s, s.Launch(ignoring), storeRequired)

				cfg := on(s.t, s.database, "fixed", release("2.0.0"))
				cfg.RequireSharedStore, cfg.AutoRollout = true, auto
				wantResumed(s, s.Launch(cfg))
			})
		})
	}
}

// The only node with the database adopts it, and leaves before the shards are placed.
func TestFirstPlacementWaitsForTheDatabaseToReturn(t *testing.T) {
	afterLossOfAllNodes(t, func(s *site, ignoring node.Config) {
		launchKeepers(s)
		brief := s.Launch(on(s.t, s.database, "brief", release("2.0.0")))
		awaitLogged(s, brief, "resumes the processes")
		s.Stop(brief)
		s.Launch(ignoring)
		s.Advance(10 * time.Second)

		wantResumed(s, s.Launch(on(s.t, s.database, "fixed", release("2.0.0"))))
	})
}

func awaitLogged(s *site, n *seguetest.Node, text string) {
	s.t.Helper()
	s.Eventually(func() error {
		if !strings.Contains(n.Logs(), text) {
			return fmt.Errorf("%s has not logged %q", n.Name(), text)
		}

		return nil
	})
}

// bindOnly is a store whose connection fails after Bind.
type bindOnly struct{ store.Store }

func (bindOnly) Write(context.Context, []store.Batch) error { return errUnreachable }

// A database that is bound to the cluster may still hold shards that the cluster has never read.
func TestUnreadShardsAreNotOverwritten(t *testing.T) {
	afterLossOfAllNodes(t, func(s *site, ignoring node.Config) {
		s.Start(node.Config{Voters: 1})

		cfg := on(s.t, s.database, "brief", release("2.0.0"))
		cfg.Store = bindOnly{cfg.Store}
		brief := s.Launch(cfg)
		awaitLogged(s, brief, "failed to write to the store")
		s.Stop(brief)
		add(s.t, s.Start(ignoring), "k0", 1)

		wantUnready(s, s.Launch(on(s.t, s.database, "fixed", release("2.0.0"))), "would overwrite")
		wantPlanRefusal(s, "2.0.0", "would overwrite")
		s.Kill(s.Nodes()...)

		wantResumed(s, s.start(release("2.0.0")))
	})
}

// slowScans is a store on which a scan of 256 shards takes longer than one attempt, even with overlapping reads.
type slowScans struct{ store.Store }

func (s slowScans) Scan(ctx context.Context, shard segue.ShardID, q store.Query) (store.Page, error) {
	if !clock.Pause(ctx, 600*time.Millisecond) {
		return store.Page{}, errUnreachable
	}

	return s.Store.Scan(ctx, shard, q)
}

// After a migration to a database that a former cluster left empty, each node checks all shards at its start.
func TestCheckForUnreadShardsOutlastsAnAttempt(t *testing.T) {
	onSite(t, true, func(t *testing.T, s *site) {
		t.Helper()

		cfg := release("1.0.0")
		cfg.Shards = 256
		s.start(cfg)
		s.crash()
		add(t, s.Start(cfg), "k", 1)

		cfg.Release = "2.0.0"
		s.start(cfg)
		s.Rollout("2.0.0")

		cfg = on(t, s.database, "distant", cfg)
		cfg.Store = slowScans{cfg.Store}
		distant := s.Launch(cfg)
		s.Advance(time.Minute)

		if body := probe(t, distant, "/readyz"); body != "" {
			t.Errorf("the node is unready: %s", body)
		}
	})
}
