package node_test

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// lan addresses the nodes of a simulated cluster by number.
type lan struct {
	*nodes

	byID map[int]*testcluster.Node
}

func onLAN(t *testing.T, test func(t *testing.T, l *lan)) {
	t.Helper()

	synctest.Test(t, func(t *testing.T) { test(t, &lan{newFaultyNodes(t), map[int]*testcluster.Node{}}) })
}

func (l *lan) seeds(ids ...int) (addrs []string) {
	for _, i := range ids {
		addrs = append(addrs, l.Addr(fmt.Sprint("host", i)))
	}

	return addrs
}

func (l *lan) start(cfg node.Config, ids ...int) {
	cfg.Shards = 6
	cfg.DrainTimeout = 10 * time.Second
	cfg.Kinds = []node.Kind{counterKind()}

	for _, i := range ids {
		own := cfg
		own.Name = fmt.Sprint("host", i)
		if cfg.DataDir != "" {
			own.DataDir = filepath.Join(cfg.DataDir, own.Name)
		}

		l.byID[i] = l.Launch(own)
	}
}

func (l *lan) stop(ids ...int) {
	var list []*testcluster.Node

	for _, i := range ids {
		list = append(list, l.byID[i])
		delete(l.byID, i)
	}

	_ = l.Stop(list...) // isolated nodes fail to drain
}

// await waits until a node reports a health, with the words among its reasons.
func (l *lan) await(i int, health admin.HealthWord, words ...string) admin.Status {
	l.tb.Helper()

	return l.awaitHealthOf(l.byID[i], health, words...)
}

// awaitOneCluster waits until all nodes are healthy, and returns their common cluster ID.
func (l *lan) awaitOneCluster() string {
	l.tb.Helper()

	id := l.await(1, admin.Healthy).ID

	for i := range l.byID {
		if got := l.await(i, admin.Healthy).ID; got != id {
			l.tb.Errorf("node %d is in cluster %s, want %s", i, got, id)
		}
	}

	return id
}

func TestSilentSeedPreventsFormation(t *testing.T) {
	t.Parallel()

	onLAN(t, func(t *testing.T, l *lan) {
		t.Helper()
		l.start(node.Config{}, 1)
		id := l.awaitOneCluster()

		l.Partition(l.byID[1])
		l.start(node.Config{Expect: 3, Join: l.seeds(2, 3, 4)}, 2, 3)
		l.start(node.Config{Expect: 3, Join: l.seeds(1, 2, 3)}, 4) // one candidate with that seed is enough
		time.Sleep(10 * time.Second)
		l.await(4, admin.Forming, "no response from seed 10.0.0.1:7946", "--ignore-silent-seeds")
		l.Heal()

		if got := l.awaitOneCluster(); got != id {
			t.Errorf("cluster = %s, want the existing one, %s", got, id)
		}
	})
}

// A deployment with a regenerated cookie must not replace the running cluster by an empty one.
func TestSeedWithAnotherCookiePreventsFormation(t *testing.T) {
	t.Parallel()

	onLAN(t, func(t *testing.T, l *lan) {
		t.Helper()
		l.start(node.Config{}, 1)
		id := l.awaitOneCluster()

		cfg := node.Config{Expect: 3, Join: l.seeds(1, 2, 3, 4), CookieFile: testcluster.NewCookieFile(t), IgnoreSilentSeeds: true}
		why := []string{"seed 10.0.0.1:7946 has a different cookie", "use the same cookie on both nodes", "--ignore-foreign-seeds"}

		for _, ids := range [][]int{{2, 3}, {4}} { // too few to form a cluster, then enough
			l.start(cfg, ids...)
			time.Sleep(time.Minute) // simulated time

			for _, i := range ids {
				l.await(i, admin.Forming, why...)
				l.awaitPage(l.byID[i], "/readyz", http.StatusServiceUnavailable, why...)
				l.awaitPage(l.byID[i], "/healthz", http.StatusServiceUnavailable, why...)

				if !l.byID[i].Log.Has(append(why, "level=WARN", "not joined yet")...) {
					t.Errorf("node %d has not logged why it waits", i)
				}
			}
		}

		l.stop(2, 3, 4)

		cfg.IgnoreForeignSeeds = true
		l.start(cfg, 2, 3, 4)

		if got := l.await(2, admin.Healthy).ID; got == id {
			t.Errorf("cluster = %s, want a new one", got)
		}
	})
}

// The cluster's name defaults to that of the app, so renaming the app changes it.
func TestSeedWithAnotherClusterNamePreventsFormation(t *testing.T) {
	t.Parallel()

	onLAN(t, func(t *testing.T, l *lan) {
		t.Helper()
		l.start(node.Config{}, 1)
		id := l.awaitOneCluster()

		cfg := node.Config{Expect: 3, Join: l.seeds(1, 2, 3, 4), Cluster: "renamed"}
		l.start(cfg, 2, 3, 4)
		time.Sleep(time.Minute) // simulated time

		for i := 2; i <= 4; i++ {
			l.awaitPage(l.byID[i], "/readyz", http.StatusServiceUnavailable, "seed 10.0.0.1:7946", "belongs to cluster", "set --cluster to its name")
		}

		l.stop(2, 3, 4)

		cfg.IgnoreForeignSeeds = true
		l.start(cfg, 2, 3, 4)

		if got := l.await(2, admin.Healthy).ID; got == id {
			t.Errorf("cluster = %s, want a new one", got)
		}
	})
}

func TestSixCandidatesFormOneCluster(t *testing.T) {
	t.Parallel()

	for name, side := range map[string][]int{"connected": nil, "in halves": {1, 2, 3}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			onLAN(t, func(_ *testing.T, l *lan) {
				seeds := l.seeds(1, 2, 3, 4, 5, 6, 7) // the last one refuses

				for _, i := range side {
					for _, j := range side {
						l.Network().Cut(l.Host(fmt.Sprint("host", i)), l.Host(fmt.Sprint("host", j+3)))
					}
				}

				l.start(node.Config{Expect: 3, Join: seeds}, 1, 2, 3, 4, 5, 6)
				time.Sleep(5 * time.Second)
				l.Heal()
				l.awaitOneCluster()
			})
		})
	}
}

func TestTwoClustersReportEachOther(t *testing.T) {
	t.Parallel()

	onLAN(t, func(t *testing.T, l *lan) {
		t.Helper()
		l.start(node.Config{}, 1)
		l.start(node.Config{Join: l.seeds(1)}, 2) // has no contact with the second cluster
		first := l.awaitOneCluster()

		wantAdd(t, l.byID[1], counterOf(0), 1, 1)

		seeds := l.seeds(1, 3, 4, 5)
		l.Partition(l.byID[1], l.byID[2])
		l.start(node.Config{Expect: 3, Join: seeds, IgnoreSilentSeeds: true}, 3, 4, 5)
		second := l.await(3, admin.Healthy).ID
		l.await(4, admin.Healthy)
		l.await(5, admin.Healthy)
		l.Heal()

		for i, want := range map[int]string{1: first, 2: first, 3: second, 4: second, 5: second} {
			health := admin.Degraded
			if want == second {
				health = admin.Unavailable
			}

			if s := l.await(i, health, "a second cluster"); s.ID != want || first == second {
				t.Errorf("node %d is in cluster %s, want %s", i, s.ID, want)
			}
		}

		for _, i := range []int{1, 3} {
			l.Await("the conflict is logged", func() bool { return l.byID[i].Log.Has("ERROR", "second cluster detected") })
		}

		l.start(node.Config{Join: seeds}, 6)
		l.await(6, admin.Forming, "the seeds lead to two clusters")
		l.stop(3, 4, 5, 6)
		time.Sleep(gossip.ForeignRetention)
		l.awaitOneCluster()
	})
}

func TestFirstNodeRestartsAlone(t *testing.T) {
	t.Parallel()

	for name, early := range map[string]int{"empty": 0, "written to before the contact": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			onLAN(t, func(t *testing.T, l *lan) {
				t.Helper()
				l.start(node.Config{}, 1)
				l.start(node.Config{Join: l.seeds(1)}, 2)
				l.awaitOneCluster()
				wantAdd(t, l.byID[1], counterOf(0), 7, 7)
				time.Sleep(time.Second) // a lease renewal reports the new process
				l.stop(1)

				l.Network().Cut(l.Host("host1"), l.Host("host2"))
				l.start(node.Config{Join: []string{}}, 1)
				l.start(node.Config{Join: l.seeds(1)}, 3) // node 3 has no contact with the first cluster
				l.WaitReady(l.byID[1], l.byID[3])

				for i := range early {
					wantAdd(t, l.byID[1], counterOf(i), 1, 1)
				}

				l.Heal()
				l.await(1, admin.Unavailable, "formed empty", "--join "+l.Addr("host2"))
				time.Sleep(2 * gossip.ForeignRetention) // the refusal must last even after gossip has forgotten the other cluster

				for _, i := range []int{1, 3} {
					l.awaitPage(l.byID[i], "/readyz", http.StatusServiceUnavailable, "a second cluster")

					_, err := node.Call[sum](t.Context(), l.byID[i].Node, counterOf(0), add{By: 1})
					fails(t, err, segue.ErrRetry, "a second cluster")
					_, err = node.Ask[sum](t.Context(), l.byID[i].Node, counterOf(0), "get", nil)
					fails(t, err, segue.ErrRetry, "a second cluster")
				}

				if b, err := l.byID[3].Admin().Backup(t.Context(), io.Discard, nil); err != nil || int(b.Processes) != early {
					t.Errorf("Backup = %+v, %v; want %d processes", b, err, early)
				}

				l.WaitReady(l.byID[2])
				wantAdd(t, l.byID[2], counterOf(0), 1, 8)

				l.stop(2)                           // the operator keeps the new cluster
				time.Sleep(gossip.ForeignRetention) // gossip forgets the stopped cluster
				l.awaitOneCluster()
				wantAdd(t, l.byID[3], counterOf(0), 1, int64(min(early, 1))+1)
			})
		})
	}
}

func TestOlderEmptyClusterYields(t *testing.T) {
	t.Parallel()

	onLAN(t, func(t *testing.T, l *lan) {
		t.Helper()
		l.start(node.Config{Expect: 3, Join: l.seeds(1, 2, 3, 4)}, 1, 3, 4)
		l.awaitOneCluster()
		l.Partition(l.byID[1], l.byID[3], l.byID[4])
		l.start(node.Config{Join: []string{}}, 2)
		l.WaitReady(l.byID[2])
		wantAdd(t, l.byID[2], counterOf(0), 1, 1)
		l.Heal()

		l.await(1, admin.Unavailable, "formed empty")
		l.await(2, admin.Degraded, "a second cluster")
		wantAdd(t, l.byID[2], counterOf(0), 1, 2)
	})
}

// A cluster that forms while the first one is stopped yields to it, even if the stop lasts longer than the first had been in use.
func TestClusterFormedDuringAFullStopYields(t *testing.T) {
	t.Parallel()

	onLAN(t, func(t *testing.T, l *lan) {
		t.Helper()

		first := node.Config{DataDir: t.TempDir(), Checkpoint: true}
		l.start(first, 1)
		l.awaitOneCluster()
		wantAdd(t, l.byID[1], counterOf(0), 7, 7)
		time.Sleep(2 * time.Second) // a lease renewal reports the new process
		l.stop(1)

		l.start(node.Config{Join: []string{}}, 3)
		l.WaitReady(l.byID[3])
		wantAdd(t, l.byID[3], counterOf(0), 1, 1)
		time.Sleep(time.Minute)

		l.Partition(l.byID[3]) // a single node exits if its seeds lead to another cluster at its start
		first.Join = l.seeds(1, 3)
		l.start(first, 1)
		l.WaitReady(l.byID[1])
		l.Heal()

		l.await(3, admin.Unavailable, "formed empty")
		wantAdd(t, l.byID[1], counterOf(0), 1, 8)
	})
}

// When nodes stop one after the other, the last becomes the only voter. Here it restarts with a wrong clock, and must consult
// the clocks of the nodes that wait for it.
func TestSoleVoterReadsTheClocksOfWaitingNodes(t *testing.T) {
	t.Parallel()

	onLAN(t, func(t *testing.T, l *lan) {
		t.Helper()

		cfg := node.Config{Expect: 3, Join: l.seeds(1, 2, 3), DataDir: t.TempDir(), Durability: node.DurabilitySync}
		l.start(cfg, 1, 2, 3)
		l.awaitOneCluster()

		for i := 1; i <= 3; i++ {
			l.stop(i)
		}

		cfg.Expect = 0
		l.start(cfg, 1, 2)
		time.Sleep(5 * time.Second)

		cfg.WallClock = func() time.Time { return time.Now().Add(15 * time.Minute) }
		l.start(cfg, 3)
		l.await(3, admin.Degraded, "15m0s ahead of the cluster's time")

		if l.byID[3].Log.Has("stepped the cluster's time") {
			t.Error("the cluster's time began at the wrong clock")
		}
	})
}

// All nodes restart without their state, under the names of another release.
func TestLossesAfterFullRestart(t *testing.T) {
	t.Parallel()

	for name, want := range map[string]uint64{"intact counts": 90, "damaged counts": 6} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			onLAN(t, func(t *testing.T, l *lan) {
				t.Helper()

				cfg := node.Config{Expect: 3, Join: l.seeds(1, 2, 3), DataDir: t.TempDir()}
				l.start(cfg, 1, 2, 3)
				l.awaitOneCluster()

				for i := range 90 {
					mustCall[sum](t, l.byID[1], counterOf(i), add{By: 1})
				}

				l.stopIsolated(cfg.DataDir)

				for _, host := range []string{"host1", "host2", "host3"} {
					if name == "damaged counts" {
						os.Truncate(filepath.Join(cfg.DataDir, host, "process-counts"), 9)
					}
				}

				cfg.Release = "1.0.1"
				l.start(cfg, 1, 2, 3)

				if s := l.await(1, admin.Degraded, "6 shards lost"); s.Losses.Processes != want {
					t.Errorf("lost processes = %d, want %d", s.Losses.Processes, want)
				}

				for _, loss := range node.BackendOf(l.byID[1].Node).Losses() {
					if !strings.HasPrefix(loss.Node, "test_1.0.0@host") {
						t.Errorf("loss of shard %d names %s, want a node of release 1.0.0", loss.Shard, loss.Node)
					}
				}
			})
		})
	}
}

func TestLossOfNodeThatMissesFullRestart(t *testing.T) {
	t.Parallel()

	onLAN(t, func(t *testing.T, l *lan) {
		t.Helper()

		cfg := node.Config{Expect: 3, Join: l.seeds(1, 2, 3), DataDir: t.TempDir()}
		l.start(cfg, 1, 2, 3)
		l.awaitOneCluster()

		for i := range 90 {
			mustCall[sum](t, l.byID[1], counterOf(i), add{By: 1})
		}

		missing := node.ClusterNodeID(l.byID[3].Node)

		time.Sleep(2 * time.Second) // the counts reach the voters
		l.stopIsolated(cfg.DataDir)
		l.start(cfg, 1, 2)
		l.await(1, admin.Unavailable, "4 shards lost")
		time.Sleep(15 * time.Second) // its lease has expired

		if _, err := node.BackendOf(l.byID[1].Node).ForceLeave(t.Context(), missing); err != nil {
			t.Fatal(err)
		}

		if s := l.await(1, admin.Degraded, "6 shards lost"); s.Losses.Processes != 90 {
			t.Errorf("lost processes = %d, want 90", s.Losses.Processes)
		}
	})
}

// stopIsolated stops three nodes that cannot reach each other, and discards their state.
func (l *lan) stopIsolated(dir string) {
	l.Partition(l.byID[3])
	l.Partition(l.byID[1])
	l.stop(1, 2, 3)
	l.Heal()

	files, _ := filepath.Glob(filepath.Join(dir, "*", "checkpoint"))
	for _, f := range files {
		os.Remove(f)
	}
}

// After a restart the table still lists the owner as serving, until it is suspended.
func TestStatusWhileOwnerIsAbsent(t *testing.T) {
	t.Parallel()

	onLAN(t, func(t *testing.T, l *lan) {
		t.Helper()

		cfg := node.Config{Expect: 3, Join: l.seeds(1, 2, 3), DataDir: t.TempDir()}
		l.start(cfg, 1, 2)
		l.start(node.Config{Expect: 3, Join: cfg.Join}, 3)
		l.awaitOneCluster()
		l.stopIsolated(cfg.DataDir)

		l.start(cfg, 1, 2)
		l.await(1, admin.Unavailable, "2 shards are not served: owner test_1.0.0@host3")
	})
}

func TestNewNodeDoesNotDenyAClusterWithoutQuorum(t *testing.T) {
	t.Parallel()

	onLAN(t, func(t *testing.T, l *lan) {
		t.Helper()

		cfg := node.Config{Expect: 3, Join: l.seeds(1, 2, 3)}
		l.start(cfg, 1, 2, 3)
		l.awaitOneCluster()
		l.Kill(l.byID[2], l.byID[3])
		l.start(cfg, 2)
		l.await(2, admin.Forming, "has lost its quorum", segue.ErrNoLeader.Error())
	})
}
