//go:build scenarios

package storage_test

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/sabotage"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/internal/text/remedy"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/memstore"
)

const slowFlags = memoryFlags + " --fence-after 30s --drain-timeout 10m --rollout-bake 3s"

// A disk holds the Raft logs and the embedded stores of one machine.
type disk struct{ sync atomic.Int64 }

func (d *disk) syncTime() time.Duration { return time.Duration(d.sync.Load()) }

type storeOnDisk struct {
	store.Store

	disk *disk
}

func (s storeOnDisk) Write(ctx context.Context, batches []store.Batch) error {
	time.Sleep(s.disk.syncTime())

	return s.Store.Write(ctx, batches)
}

// A slowSite is a site whose disks can be slowed.
type slowSite struct {
	*prodSite

	disks map[string]*disk // by machine
}

// withDisks runs a test on a site whose syncs initially take the given time.
func withDisks(t *testing.T, name string, u setup, sync time.Duration, test func(s slowSite)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			s := slowSite{disks: map[string]*disk{}}
			for _, machine := range u.machines {
				s.disks[string(machine)] = &disk{}
				s.disks[string(machine)].sync.Store(int64(sync))
			}

			u.adjust = func(at *prodSite, cfg *node.Config) {
				d := s.disks[cfg.Machine]
				t.Cleanup(sabotage.SlowWrites(filepath.Join(at.Dir(cfg.DataDir), "raft.db"), func() time.Duration { return 2 * d.syncTime() }))

				if cfg.Durability != "" {
					cfg.Store = storeOnDisk{memstore.New(memstore.Config{}).Open(), d}
				}
			}
			s.prodSite = open(t, u)
			test(s)

			if got := s.observe("cart"); got != admin.LosesNothing {
				t.Errorf("lost %s", got)
			}
		})
	})
}

func (s slowSite) slow(sync time.Duration, nodes ...*testcluster.Node) {
	for _, n := range nodes {
		s.disks[s.configs[n].Machine].sync.Store(int64(sync))
	}
}

// leaderFirst returns the nodes, beginning with the leader.
func (s slowSite) leaderFirst() []*testcluster.Node {
	nodes, leader := s.Nodes(), s.status().Leader

	i := slices.IndexFunc(nodes, func(n *testcluster.Node) bool { return n.Name().String() == leader })
	if i < 0 {
		s.t.Fatalf("the leader is %q", leader)
	}

	return slices.Concat(nodes[i:], nodes[:i])
}

// addNode starts another node on the machine of n. Its join appends to the log.
func (s slowSite) addNode(n *testcluster.Node) *testcluster.Node {
	cfg := s.configs[n]
	cfg.Name, cfg.DataDir = "added", s.t.TempDir()
	cfg.Expect = 0

	return s.launch(cfg)
}

// slowestWrite writes to all counters for some time, and returns the longest round.
func (s slowSite) slowestWrite(span time.Duration) (slowest time.Duration) {
	for end := time.Now().Add(span); time.Now().Before(end); s.Advance(time.Second) {
		began := time.Now()

		s.write()

		slowest = max(slowest, time.Since(began))
	}

	return slowest
}

// logged counts a message in the logs of all nodes.
func (s slowSite) logged(message string) (count int) {
	for n := range s.configs {
		count += strings.Count(n.Log.String(), message)
	}

	return count
}

func (s slowSite) expectNoLog(messages ...string) {
	s.t.Helper()

	for _, message := range messages {
		if s.logged(message) > 0 {
			s.t.Errorf("a node logged %q", message)
		}
	}
}

func (s slowSite) awaitHealthy() {
	s.t.Helper()
	s.AwaitWithin(3*time.Minute, "a healthy cluster with all mirrors", func() bool {
		owners, err := s.Node(0).Admin().Owners(s.t.Context(), admin.OwnerFilter{})

		return err == nil && !slices.ContainsFunc(owners, func(o admin.Owner) bool { return o.Mirror == "" }) && s.status().Health == admin.Healthy
	})
}

func TestSlowDisksDelayNoWriteInMemory(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct {
		from, to int // the slow nodes; 0 is the leader
		sync     time.Duration
		yields   bool
	}{
		"all":                 {0, 3, 3 * time.Second, false},
		"leader":              {0, 1, 1500 * time.Millisecond, true},
		"leader and follower": {0, 2, 700 * time.Millisecond, false},
		"followers":           {1, 3, 3 * time.Second, false},
	} {
		withDisks(t, name, setup{machines: "abc", flags: slowFlags + " --balance-after 1h"}, 0, func(s slowSite) {
			nodes := s.leaderFirst()
			s.slow(tt.sync, nodes[tt.from:tt.to]...)
			added := s.addNode(nodes[1])

			if took := s.slowestWrite(30 * time.Second); took > 0 {
				s.t.Errorf("a write waited for %v", took)
			}

			s.WaitReady(added)
			s.expectNoLog("suspending a node")

			if yielded := s.leaderFirst()[0] != nodes[0]; yielded != tt.yields {
				s.t.Errorf("the leader has changed: %t, want %t", yielded, tt.yields)
			}
		})
	}
}

// A keeper takes the vote of a host, which is outside Raft's configuration for two commits.
func TestDemotedVoterServesOnSlowDisks(t *testing.T) {
	t.Parallel()

	withDisks(t, "all", setup{machines: "abc", flags: slowFlags}, 0, func(s slowSite) {
		s.slow(1500*time.Millisecond, s.Nodes()...)

		cfg := s.configs[s.Node(0)]
		s.launch(node.Config{Name: "keeper", Release: cfg.Release, Machine: cfg.Machine, DataDir: s.t.TempDir()})

		if took := s.slowestWrite(80 * time.Second); took > 0 || s.logged("action=add_nonvoter") != 1 {
			s.t.Errorf("a write waited for %v during %d demotions, want no wait during one", took, s.logged("action=add_nonvoter"))
		}
	})
}

func TestFailoverOnSlowDisks(t *testing.T) {
	t.Parallel()

	const sync = 3 * time.Second

	for name, tt := range map[string]struct {
		machines     string
		fast, victim int // how many nodes keep a fast disk, and which one dies; 0 is the leader
	}{
		"follower":                 {"abc", 0, 1},
		"leader":                   {"abc", 0, 0},
		"leader, one slow voter":   {"abc", 2, 0},
		"leader, two slow of five": {"abcde", 3, 0},
	} {
		withDisks(t, name, setup{machines: tt.machines, flags: slowFlags}, 0, func(s slowSite) {
			nodes := s.leaderFirst()
			s.slow(sync, nodes[tt.fast:]...)
			s.Kill(nodes[tt.victim])

			began := time.Now()

			s.Await("the status names the disks", func() bool { return slices.Contains(s.status().Reasons, remedy.SlowDisks) })
			s.observe("cart")
			s.write()

			if took := time.Since(began); took > 40*sync {
				s.t.Errorf("the failover took %v", took)
			}

			s.WaitReady(s.launch(s.configs[nodes[tt.victim]]))
			s.awaitHealthy()
		})
	}
}

func TestAsyncKeepsItsMirrorsOnSlowDisks(t *testing.T) {
	t.Parallel()

	u := setup{machines: "abc", flags: slowFlags + " --durability async"}

	withDisks(t, "all", u, 0, func(s slowSite) {
		s.slow(1500*time.Millisecond, s.Nodes()...)
		s.slowestWrite(30 * time.Second)
		s.expectNoLog("mirror timed out", "suspending a node")
	})

	// Owners drop a mirror that suddenly lags, and pair with it again once they know how slow its disk is.
	withDisks(t, "follower", u, 0, func(s slowSite) {
		s.slow(1500*time.Millisecond, s.leaderFirst()[1])
		s.slowestWrite(10 * time.Second)
		s.awaitHealthy()

		before := s.logged("mirror timed out")
		s.slowestWrite(20 * time.Second)

		if again := s.logged("mirror timed out") - before; again > 0 {
			s.t.Errorf("mirrors timed out %d more times", again)
		}
	})
}

func TestRestartFromCheckpointsOnSlowDisks(t *testing.T) {
	t.Parallel()

	withDisks(t, "all", setup{machines: "abc", flags: slowFlags}, 0, func(s slowSite) {
		nodes := s.Nodes()
		s.slow(1500*time.Millisecond, nodes...)
		s.MustStop(nodes...)
		s.restart(nodes...)
		s.awaitHealthy()
	})
}

// The drains time out, so all voters write checkpoints and are suspended before they have passed on their votes.
func TestVotesOutlastDrainsOnSlowDisks(t *testing.T) {
	t.Parallel()

	withDisks(t, "all", setup{machines: "abc", release: "1.0.0", flags: slowFlags + " --drain-timeout 5s"}, 0, func(s slowSite) {
		old := s.Nodes()
		s.WaitReady(s.deploy("next", 0)...)
		s.slow(700*time.Millisecond, old...)
		_ = s.Stop(old...) // shards may stay in the checkpoints
		s.expectNoLog("failed to announce the stop", "it has not returned")
		s.slow(0, old...)
		s.Advance(5 * time.Second)

		if status := s.status(); status.Leader == "" {
			s.t.Errorf("the remaining nodes have no leader: %q", status.Reasons)
		}

		s.restart(old...)
	})
}

func TestFormAndDeployOnSlowDisks(t *testing.T) {
	t.Parallel()

	withDisks(t, "all", setup{machines: "abc", flags: slowFlags}, 700*time.Millisecond, func(s slowSite) {
		s.awaitHealthy()

		old := s.Nodes()
		for _, n := range s.deploy("1.1.0", 0) {
			s.AwaitWithin(20*time.Minute, "the new release is ready", func() bool { return n.Ready(s.t.Context()) == nil })
		}

		s.MustStop(old...)
		s.awaitShards("1.1.0")
		s.expectNoLog("suspending a node", "failed to change the voter")
	})
}
