//go:build scenarios

package storage_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/voters"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

const trioShards = 6

// A trio is a cluster of three voters with mirrors and embedded stores, whose data directories are copied.
type trio struct {
	*admissionSite

	nodes    [3]*testcluster.Node
	dirs     [3]string
	machines [3]string
}

func simulateTrio(t *testing.T, test func(c *trio)) {
	t.Helper()

	synctest.Test(t, func(t *testing.T) {
		c := &trio{admissionSite: &admissionSite{t: t, balances: map[string]int64{}}, machines: [3]string{"a", "b", "c"}}
		c.Cluster = testcluster.New(t, testcluster.Config{Latency: time.Millisecond, PollInterval: 100 * time.Millisecond})
		c.dirs = [3]string{t.TempDir(), t.TempDir(), t.TempDir()}
		c.boot(0, 1, 2)
		c.settle()
		c.populate(c.nodes[0])
		test(c)
	})
}

func (c *trio) boot(which ...int) {
	for _, i := range which {
		cfg := node.Config{
			Name: c.machines[i], DataDir: c.dirs[i], Shards: trioShards, Expect: 3, Voters: 3, Durability: node.DurabilitySync,
			Mirrors: 1, Kinds: []node.Kind{accountKind[int32](true)},
		}
		for _, name := range c.machines {
			cfg.Join = append(cfg.Join, c.Addr(name))
		}

		c.nodes[i] = c.Launch(cfg)
	}

	c.keeper = c.nodes[which[0]]
}

func (c *trio) settle() {
	c.t.Helper()
	c.AwaitWithin(3*time.Minute, "all shards are mirrored and all nodes vote", func() bool {
		s, err := c.keeper.Admin().Status(c.t.Context())

		return err == nil && s.Shards.Mirrored == trioShards && s.Shards.Moving == 0 && s.VotersHealthy == 3
	})
	c.Advance(3 * time.Second)
}

// snapshot copies the three data directories at one instant.
func (c *trio) snapshot() (copies [3]string) {
	synctest.Wait()

	for i, dir := range c.dirs {
		copies[i] = c.t.TempDir()
		c.check(os.CopyFS(copies[i], os.DirFS(c.Dir(dir))))
	}

	return copies
}

// clone returns a trio on other machines, with copies of the data directories. It is not started.
func (c *trio) clone() *trio {
	return &trio{admissionSite: &admissionSite{Cluster: c.Cluster, t: c.t}, dirs: c.snapshot(), machines: [3]string{"x", "y", "z"}}
}

func (c *trio) wantIntact() {
	c.t.Helper()

	for _, n := range c.nodes {
		if n.Returned() {
			c.t.Fatalf("%s has exited: %v", n.Name(), n.Wait())
		}

		c.wantLost(n)
	}
}

func (c *trio) wantFenced(n *testcluster.Node) {
	c.t.Helper()

	if err := c.WaitExit(n); !errors.Is(err, segue.ErrFenced) {
		c.t.Errorf("%s exited with %v, want %v", n.Name(), err, segue.ErrFenced)
	}
}

func TestClonesOfRunningNodesExit(t *testing.T) {
	simulateTrio(t, func(c *trio) {
		clones := c.clone()
		clones.boot(0, 1, 2)

		for _, n := range clones.nodes {
			c.wantFenced(n)
		}

		c.wantIntact()
	})
}

// Clones that cannot reach their originals become a cluster, in a later term. The originals are idle meanwhile, so
// that their log remains a prefix of the clones'.
func TestEstablishedClonesDoNotEndTheCluster(t *testing.T) {
	for name, started := range map[string][]int{"all": {0, 1, 2}, "a majority": {0, 1}} {
		t.Run(name, func(t *testing.T) {
			simulateTrio(t, func(c *trio) {
				c.Partition(c.nodes[:]...)

				clones := c.clone()
				clones.boot(started...)
				c.WaitReady(clones.nodes[0], clones.nodes[1])
				c.Heal()
				c.Advance(2 * time.Minute)
				c.populate(c.nodes[0])
				c.wantIntact()

				c.Kill(c.nodes[2])
				c.boot(2)
				c.WaitReady(c.nodes[2])
				c.settle()
				c.wantIntact()
				c.Kill(clones.nodes[:len(started)]...)
			})
		})
	}
}

// The original nodes restart beside their serving clones, which neither accept them as members nor let them serve.
func TestOriginalsResumeOnceTheClonesAreGone(t *testing.T) {
	simulateTrio(t, func(c *trio) {
		c.Partition(c.nodes[:]...)

		clones := c.clone()
		clones.boot(0, 1, 2)
		c.WaitReady(clones.nodes[:]...)

		c.Kill(c.nodes[:]...) // a restart makes the logs diverge
		c.boot(0, 1, 2)
		c.settle()
		c.Kill(c.nodes[:]...)
		c.Heal()

		c.machines[2] = clones.machines[2] // gives the originals a clone as a seed
		c.boot(0)
		c.Advance(10 * time.Second)
		c.boot(1)
		c.Advance(10 * time.Second)

		c.Kill(clones.nodes[:]...)
		c.Advance(time.Minute)
		c.WaitReady(c.nodes[0], c.nodes[1])

		c.machines[2] = "c"
		c.boot(2)
		c.settle()
		c.wantIntact()
	})
}

func TestAllNodesRestartAtOtherAddresses(t *testing.T) {
	simulateTrio(t, func(c *trio) {
		c.Kill(c.nodes[:]...)
		c.Partition(c.nodes[:]...) // the former addresses are silent
		c.machines = [3]string{"x", "y", "z"}
		c.boot(0, 1, 2)
		c.settle()
		c.wantIntact()
	})
}

func TestMajorityRestartsWithoutTheThirdNode(t *testing.T) {
	simulateTrio(t, func(c *trio) {
		c.Kill(c.nodes[:]...)
		c.boot(1, 2)
		c.WaitReady(c.nodes[1], c.nodes[2])
		c.Advance(time.Minute) // the third node is fenced
		c.wantLost(c.nodes[1])

		c.boot(0)
		c.settle()
		c.wantIntact()
	})
}

// A node with a stale data directory is fenced after a full stop, although no node has a table yet when it connects.
func TestStaleDirectoryIsRefusedAfterAFullStop(t *testing.T) {
	simulateTrio(t, func(c *trio) {
		c.Kill(c.nodes[:]...)
		old := c.snapshot()
		c.boot(0, 1, 2)
		c.settle()
		c.populate(c.nodes[0])
		c.Kill(c.nodes[:]...)

		c.dirs[0] = old[0]
		c.boot(1, 0)
		c.wantFenced(c.nodes[0])

		c.dirs[0] = c.t.TempDir()
		c.boot(2)
		c.WaitReady(c.nodes[1], c.nodes[2])
		c.boot(0)
		c.settle()
		c.wantIntact()
	})
}

// Two voters are restored from old copies of their directories, and the third has the only record of the later writes.
func TestRestoredMajority(t *testing.T) {
	startPair := func(c *trio) {
		c.boot(1, 2)
		c.WaitReady(c.nodes[1], c.nodes[2])
		c.Advance(10 * time.Second)
	}
	heal := func(c *trio) {
		startPair(c)
		c.Heal()
		c.Advance(time.Minute)
		c.wantFenced(c.nodes[0])
	}

	for name, tt := range map[string]struct {
		rounds    int  // rounds of further writes since the snapshot
		restarted bool // the nodes have restarted since the snapshot, so that both branches have the same term
		survives  bool // the intact node is partitioned instead of killed
		start     func(c *trio)
	}{
		"the intact node starts last": {start: func(c *trio) { startPair(c); c.boot(0) }},
		"after a restart":             {restarted: true, start: func(c *trio) { startPair(c); c.boot(0) }},
		"all start together":          {start: func(c *trio) { c.boot(0, 1, 2) }},
		"at other addresses": {start: func(c *trio) {
			c.machines = [3]string{"x", "y", "z"}
			startPair(c)
			c.boot(0)
			c.wantFenced(c.nodes[0])
			c.boot(0)
		}},
		"the intact node was partitioned": {survives: true, start: func(c *trio) { heal(c); c.boot(0) }},
		"the lost branch is the longer":   {rounds: 40, restarted: true, survives: true, start: func(c *trio) { heal(c); c.boot(0) }},
		"accepted before the return": {rounds: 40, restarted: true, survives: true, start: func(c *trio) {
			heal(c)
			_, err := c.keeper.Admin().AcceptLosses(c.t.Context(), admin.AcceptRequest{All: true, Seen: c.status().Index})
			c.check(err)
			c.boot(0)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			simulateTrio(t, func(c *trio) {
				old := c.snapshot()

				for range tt.rounds {
					c.populate(c.nodes[0])
				}

				if tt.restarted {
					c.Kill(c.nodes[:]...)
					c.boot(0, 1, 2)
					c.settle()
				}

				c.populate(c.nodes[0])
				held := c.shardsOn(c.nodes[0])

				c.Kill(c.nodes[1:]...)

				if tt.survives {
					c.Partition(c.nodes[0])
				} else {
					c.Kill(c.nodes[0])
				}

				c.dirs[1], c.dirs[2] = old[1], old[2]
				tt.start(c)
				c.settle()
				c.Advance(2 * time.Minute) // replaced copies are deleted after a minute
				c.wantNoSilentLoss(held)
			})
		})
	}
}

// shardsOn returns the shards that a node owns or mirrors.
func (c *trio) shardsOn(n *testcluster.Node) (held []segue.ShardID) {
	rows, err := n.Admin().Owners(c.t.Context(), admin.OwnerFilter{})
	c.check(err)

	for _, row := range rows {
		if name := n.Name().String(); row.Owner == name || row.Mirror == name {
			held = append(held, row.Shard)
		}
	}

	return held
}

// wantNoSilentLoss requires a loss record for each outdated account, and that the retained copies bring back the
// accounts of the held shards.
func (c *trio) wantNoSilentLoss(held []segue.ShardID) {
	c.t.Helper()

	losses := c.losses()
	copies, err := c.keeper.Admin().Copies(c.t.Context())
	c.check(err)

	for _, retained := range copies.Copies {
		path := filepath.Join(c.t.TempDir(), "copy")
		_, err := c.keeper.Admin().FetchCopy(c.t.Context(), retained.ID, path)
		c.check(err)

		file, err := os.ReadFile(path)
		c.check(err)

		restore := func(selection *admin.RestoreSelection) []string {
			r, err := c.keeper.Admin().Restore(c.t.Context(), bytes.NewReader(file), int64(len(file)), admin.RestoreOptions{Select: selection}, nil)
			c.check(err)

			return r.Partial.Conflicts.Processes
		}

		if conflicts := restore(&admin.RestoreSelection{Only: admin.RestoreLost}); len(conflicts) > 0 {
			restore(&admin.RestoreSelection{Keys: conflicts})
		}
	}

	for i := range accounts {
		addr := segue.Address{Kind: "account", Key: fmt.Sprint(i)}
		shard := segue.ShardOf(addr, trioShards)
		recorded := slices.ContainsFunc(losses, func(l admin.Loss) bool { return l.Shard == shard })

		got, err := node.Call[int64](c.t.Context(), c.keeper.Node, addr.String(), audit{})
		if want := c.balances[addr.String()]; (err != nil || got != want) && (!recorded || slices.Contains(held, shard)) {
			c.t.Errorf("%s = %d, %v; want %d (loss recorded: %t; the intact node held shard %d: %t)",
				addr, got, err, want, recorded, shard, slices.Contains(held, shard))
		}
	}
}

// A node of a large cluster pulls the log while it has no contact with a leader. It must not pull from a restored majority that
// has removed it.
func TestObserverPullsNoOtherBranch(t *testing.T) {
	for partition := 70 * time.Second; partition < 71*time.Second; partition += 250 * time.Millisecond {
		t.Run(partition.String(), func(t *testing.T) {
			simulateTrio(t, func(c *trio) { c.meetLongerBranch(partition) })
		})
	}
}

func (c *trio) meetLongerBranch(partition time.Duration) {
	keeper := node.Config{Shards: trioShards, Voters: 3, Join: []string{c.Addr("b")}}

	c.Kill(c.nodes[:]...)
	old := c.snapshot()
	c.boot(0, 1, 2)
	c.settle()

	intact, others := c.nodes[0], slices.Clone(c.nodes[1:])
	for range voters.Standbys {
		others = append(others, c.Launch(keeper))
	}

	c.Advance(700 * time.Millisecond) // the keepers join, but get no vote yet
	c.Kill(others...)
	c.Partition(intact)

	c.dirs[1], c.dirs[2] = old[1], old[2]
	c.boot(1, 2)
	c.WaitReady(c.nodes[1:]...)
	c.Start(keeper)

	for range 12 { // makes the restored branch the longer
		c.MustStop(c.Start(keeper))
	}

	c.Advance(partition)

	before, err := intact.Admin().Raft(c.t.Context())
	c.check(err)
	c.Heal()
	c.Await("the intact voter gives way", func() bool {
		if now, err := intact.Admin().Raft(c.t.Context()); err == nil && len(now.Servers) != len(before.Servers) {
			c.t.Fatalf("the intact voter has applied the other branch's configuration: %+v", now.Servers)
		}

		return intact.Returned()
	})

	if err := intact.Wait(); !strings.Contains(fmt.Sprint(err), "went back in time") {
		c.t.Errorf("the intact voter exited with %v, want the recorded loss", err)
	}
}
