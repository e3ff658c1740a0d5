//go:build scenarios

package service_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/memstore"
)

func newDatabase() *memstore.Disk {
	return memstore.New(memstore.Config{Shared: true, SyncTime: syncTime})
}

// on returns the configuration of a durable node with a data directory.
func on(t *testing.T, disk *memstore.Disk, name string, cfg node.Config) node.Config {
	t.Helper()

	cfg.Name = name
	cfg.DataDir = t.TempDir()
	cfg.Durability = node.DurabilitySync
	cfg.Store = disk.Open()

	return cfg
}

// wantUnready requires that a node is never ready for a minute, and then says why.
func wantUnready(s *site, n *seguetest.Node, reason string) {
	s.t.Helper()

	for range 120 {
		s.Advance(500 * time.Millisecond)
		if probe(s.t, n, "/readyz") == "" {
			s.t.Fatalf("%s is ready", n.Name())
		}
	}

	if body := probe(s.t, n, "/readyz"); !strings.Contains(body, reason) {
		s.t.Fatalf("readiness of %s: %q, want %q", n.Name(), body, reason)
	}
}

func wantUntouched(t *testing.T, disk *memstore.Disk) {
	t.Helper()

	if bound, err := disk.Open().Cluster(t.Context()); err != nil || bound != (store.Cluster{}) {
		t.Errorf("the store was bound to %+v, %v", bound, err)
	}
}

func wantPlanRefusal(s *site, to, reason string) {
	s.t.Helper()

	plan, err := s.Admin().Plan(s.t.Context(), admin.PlanRequest{To: to})
	if err != nil || plan.Ready || !strings.Contains(fmt.Sprint(plan.Refusals), reason) {
		s.t.Errorf("plan: ready %v, refusals %q, %v; want %q", plan.Ready, plan.Refusals, err, reason)
	}

	if _, err := s.Admin().StartRollout(s.t.Context(), admin.StartRequest{To: to}); !errors.Is(err, segue.ErrRefused) {
		s.t.Errorf("the rollout started with %v", err)
	}
}

func TestNodeWithAnotherDatabaseClaimsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, empty := newSite(t, true), newDatabase()
		s.Start(node.Config{Voters: 1, DataDir: t.TempDir()})

		first := s.start(release("1.0.0"))
		eachKey(func(key string) { add(t, first, key, 1) })

		stray := s.Launch(on(t, empty, "stray", release("2.0.0")))
		wantUnready(s, stray, "is empty")
		wantPlanRefusal(s, "2.0.0", "is empty")

		s.Kill(first)
		wantUnready(s, stray, "is empty")

		if owners, err := s.Admin().Owners(t.Context(), admin.OwnerFilter{Node: stray.Name().String()}); err != nil || len(owners) > 0 {
			t.Errorf("the node owns %d shards, %v", len(owners), err)
		}

		wantUntouched(t, empty)

		heir := s.start(release("1.0.0"))
		eachKey(func(key string) { add(t, heir, key, 2) })
		s.wantNoLosses()
	})
}

func TestRestartWithAnotherDatabase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, empty := newSite(t, true), newDatabase()
		cfg := on(t, s.database, "machine", release("1.0.0"))

		n := s.boot(cfg)
		eachKey(func(key string) { add(t, n, key, 1) })
		s.Kill(n)

		cfg.Store = empty.Open()
		n = s.Launch(cfg)
		wantUnready(s, n, "is empty")
		wantUntouched(t, empty)
		s.Kill(n)

		n = s.boot(cfg)
		eachKey(func(key string) { add(t, n, key, 2) })
		s.wantNoLosses()
	})
}

func TestNodesFormOnOneDatabase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, true)
		cfg := release("1.0.0")
		cfg.Expect = 3

		for _, name := range []string{"a", "b", "c"} {
			s.Launch(on(t, newDatabase(), name, cfg))
		}

		s.Advance(30 * time.Second)

		ready := slices.DeleteFunc(s.Nodes(), func(n *seguetest.Node) bool { return strings.Contains(probe(t, n, "/readyz"), "wrong store") })
		if len(ready) != 1 {
			t.Fatalf("%d of 3 nodes use their own database, want 1", len(ready))
		}

		eachKey(func(key string) { add(t, ready[0], key, 1) })
	})
}

// Nodes that lose the race to adopt a database report no store fault, even if the database is so slow that the race lasts long
// enough to be reported as an outage.
func TestLostRaceForTheDatabaseIsNoFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, slow := newSite(t, false), memstore.New(memstore.Config{Shared: true, SyncTime: time.Second})
		add(t, s.start(release("1.0.0")), "k", 1)

		var nodes []*seguetest.Node
		for _, name := range []string{"a", "b", "c"} {
			nodes = append(nodes, s.Launch(on(t, slow, name, release("2.0.0"))))
		}

		for _, n := range nodes {
			s.WaitReady(n)

			if strings.Contains(n.Logs(), "failed to write to the store") {
				t.Errorf("%s reports a fault:\n%s", n.Name(), n.Logs())
			}
		}
	})
}

// The other nodes learn of a store's fault, and of its end, when they renew their leases.
func TestRolloutStartsOnceItsStoreHasRecovered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, database := newSite(t, false), newDatabase()
		first := s.start(release("1.0.0"))
		add(t, first, "k", 1)

		database.Inject(memstore.Faults{Write: errUnreachable})
		n := s.Launch(on(t, database, "new", release("2.0.0")))
		s.Advance(10 * time.Second)
		wantPlanRefusal(s, "2.0.0", "cannot use its store")

		database.Inject(memstore.Faults{})
		s.WaitReady(n)
		s.Rollout("2.0.0")
		add(t, first, "k", 2)
		s.wantNoLosses()
	})
}

func TestNodeWithACopyOfTheDatabase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, clone := newSite(t, true), newDatabase()
		first := s.start(release("1.0.0"))
		add(t, first, "k", 1)
		copyStore(t, s.database, clone)
		add(t, first, "k", 2)
		s.Advance(2 * time.Second)

		wantUnready(s, s.Launch(on(t, clone, "stray", release("1.0.0"))), "not a copy")
	})
}

// copyStore copies the binding, and the records that are not in a shard of processes.
func copyStore(t *testing.T, from, to *memstore.Disk) {
	t.Helper()

	source, target := from.Open(), to.Open()

	bound, err := source.Cluster(t.Context())
	err = errors.Join(err, target.Bind(t.Context(), bound))
	if err != nil {
		t.Fatal(err)
	}

	for shard := segue.ShardID(1 << 31); shard < 1<<31+100; shard++ {
		for r, err := range store.All(t.Context(), source, shard, store.Query{}) {
			err = errors.Join(err, target.Write(t.Context(), []store.Batch{{Shard: shard, Ops: []store.Op{store.Put(r.Key, r.Value)}}}))
			if err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestNodeIsNotReadyBeforeItsStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, true)
		add(t, s.start(release("1.0.0")), "k", 1)

		wantUnready(s, s.Launch(on(t, memstore.New(memstore.Config{Shared: true, SyncTime: time.Hour}), "slow", release("1.0.0"))), "storage")
	})
}

func TestEmptiedDatabaseLeavesTheNodeRunning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, true)
		empty := s.database.Backup()

		n := s.start(release("1.0.0"))
		add(t, n, "k", 1)

		restore := s.database.Backup()

		add(t, n, "k", 2)
		empty()
		s.Advance(2 * time.Second)
		wantUnready(s, n, "is empty")
		expect(t, n, "k", "get", 2)

		restore()
		s.WaitReady(n)
		s.Advance(time.Second)
		add(t, s.reboot(n), "k", 3)
	})
}

func TestLostEmbeddedStoreIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, false)
		n := s.start(release("1.0.0"))
		add(t, n, "k", 1)
		s.crash()

		cfg := s.configs[n]
		cfg.Store = memstore.New(memstore.Config{}).Open()
		bare := s.Launch(cfg)
		s.Advance(30 * time.Second)

		if err := s.Stop(bare); err == nil || !strings.Contains(err.Error(), "restore its files") {
			t.Errorf("the node ended with %v", err)
		}

		add(t, s.boot(cfg), "k", 2)
		s.wantNoLosses()
	})
}

func TestRunningClusterDoesNotOverwriteAFormerOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, true)
		first := s.start(release("1.0.0"))
		add(t, first, "k", 1)
		s.crash()

		s.Start(release("1.0.0")) // without its setting, it forms an empty cluster
		wantUnready(s, s.Launch(on(t, s.database, "durable", release("1.0.0"))), "would overwrite")
		s.Kill(s.Nodes()...)

		add(t, s.boot(s.configs[first]), "k", 2)
	})
}

func TestStatusSaysWhetherTheStoreWasEmpty(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, true)
		n := s.start(release("1.0.0"))

		for _, empty := range []bool{true, false} {
			status, err := s.Admin().Status(t.Context())
			if err != nil || status.Store == nil || status.Store.Empty != empty {
				t.Fatalf("the store's origin is %+v, %v; want empty: %v", status.Store, err, empty)
			}

			if logged := strings.Contains(n.Logs(), "starts on an empty store"); logged != empty {
				t.Errorf("the log mentions an empty store: %v", logged)
			}

			if _, err := node.Call[counter](t.Context(), n.Node, "c/k", tick{}); err != nil {
				t.Fatal(err)
			}

			n = s.reboot(n)
		}
	})
}

// The first node with the database dies in its bake, and the old release goes on without it.
func TestRowsOfAnAbandonedAttemptDoNotReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, true)
		cfg := release("1.0.0")
		cfg.Name = "old"
		cfg.DataDir = t.TempDir()
		cfg.Checkpoint = true

		old := s.Start(cfg)
		eachKey(func(key string) { add(t, old, key, 1) })
		add(t, old, "kept", 1)

		attempt := s.start(release("2.0.0"))

		ro, err := s.Admin().StartRollout(t.Context(), admin.StartRequest{To: "2.0.0", BakeMS: time.Hour.Milliseconds()})
		if err != nil || s.WaitRollout(ro.Revision).Phase != admin.Baking {
			t.Fatalf("the rollout does not bake: %v", err)
		}

		s.Kill(attempt)
		s.Advance(time.Minute)
		eachKey(func(key string) { expect(t, old, key, "end", 1) })
		add(t, old, "kept", 2)
		s.Advance(5 * time.Minute)

		if err := s.Stop(old); err != nil {
			t.Fatal(err)
		}

		cfg.Durability = node.DurabilitySync
		n := s.boot(cfg)
		eachKey(func(key string) { wantError(t, n, key, "get", segue.ErrNotFound) })
		add(t, n, "kept", 3)
		s.wantNoLosses()
	})
}
