package cluster_test

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/cluster/membership"
)

// copyDir copies a data directory as an administrator would, of a node that does
// not run.
func copyDir(t *testing.T, from string) string {
	t.Helper()

	to := filepath.Join(t.TempDir(), "copy")
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}

	return to
}

// durable starts a cluster of one voter and a node with a data directory that
// follows it, under a name that it keeps.
func (b *testbed) durable(t *testing.T) (leader *running, cfg cluster.Config, node *running) {
	t.Helper()

	cfg = cluster.Config{Keys: keys(t), DataDir: t.TempDir()}
	leader = b.found(t, cluster.Config{Keys: cfg.Keys, DataDir: t.TempDir()})
	cfg.Join = []string{leader.GossipAddr()}
	node = b.start(t, cfg)
	poll(t, "the node has a lease", node.Leased)

	return leader, cfg, node
}

// A node comes back with its directory: it is the same one in a new incarnation.
func TestRestartWithItsDirectory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bed := simulated(t)
		leader, cfg, node := bed.durable(t)
		node.crash(t)

		again := bed.start(t, cfg)
		poll(t, "the node has a lease again", again.Leased)

		if again.ID() != node.ID() || again.Inc() <= node.Inc() {
			t.Errorf("node %s, incarnation %d, came back as %s, incarnation %d", node.ID(), node.Inc(), again.ID(), again.Inc())
		}

		if m, ok := leader.member(node.ID()); !ok || m.Inc != again.Inc() {
			t.Errorf("the leader knows %+v, %v, want incarnation %d", m, ok, again.Inc())
		}
	})
}

// All nodes stop at once, and the one that the others joined is gone for good, as
// after a rollout. They find each other by what is in their directories.
func TestEverybodyRestartsWithoutSeeds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bed := simulated(t)
		k := keys(t)
		first := bed.found(t, cluster.Config{Keys: k, DataDir: t.TempDir()})

		var (
			others []*running
			cfgs   []cluster.Config
		)

		for range 2 {
			cfg := cluster.Config{Keys: k, DataDir: t.TempDir(), Join: []string{first.GossipAddr()}, Voters: 3}
			n := bed.start(t, cfg)
			cfg.Name, cfg.Bind = n.name, n.GossipAddr()
			others, cfgs = append(others, n), append(cfgs, cfg)
		}

		for _, n := range others {
			poll(t, "all three vote", func() bool {
				votes := 0

				for _, m := range n.Members() {
					if m.Raft.Votes() {
						votes++
					}
				}

				return votes == 3 && n.Leased()
			})
		}

		for _, n := range append(others, first) {
			n.crash(t)
		}

		for i, cfg := range cfgs {
			others[i] = bed.start(t, cfg)

			if i == 0 { // it cannot go on alone, and must not look like one of a new cluster
				poll(t, "the node says who has to be started", func() bool { return others[i].misses(first.ID()) })

				if !others[i].Belongs() {
					t.Error("the node does not know that it belongs to a cluster")
				}
			}
		}

		for _, n := range others {
			poll(t, "the node has a lease again", n.Leased)
		}
	})
}

// misses reports whether a node advises the operator to restart another node.
func (r *running) misses(id segue.NodeID) bool {
	return slices.ContainsFunc(r.Members(), func(m membership.Member) bool {
		return m.Node == id && len(m.Flags) > 0 && strings.Contains(m.Flags[0].Text, "restart it with its data directory")
	})
}

// A restart with an empty directory creates a new node, and the former one is fenced.
func TestRestartWithAnEmptyDirectory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bed := simulated(t)
		leader, cfg, node := bed.durable(t)
		node.crash(t)

		cfg.DataDir = t.TempDir()
		again := bed.start(t, cfg)
		poll(t, "the node has a lease", again.Leased)
		poll(t, "the former one is given up", func() bool {
			m, ok := leader.member(node.ID())

			return !ok || m.Fenced
		})

		if again.ID() == node.ID() {
			t.Errorf("a new directory has the id of an old one, %s", node.ID())
		}
	})
}

// A node with a stale copy of its directory might contradict its earlier votes. It is refused, with advice.
func TestRestartWithAnOldCopy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bed := simulated(t)
		_, cfg, node := bed.durable(t)
		node.crash(t)

		old := copyDir(t, cfg.DataDir)
		node = bed.start(t, cfg)
		poll(t, "the node has a lease again", node.Leased)
		node.crash(t)

		cfg.DataDir = old
		r, err := bed.newNode(cfg, t.Output())
		if err != nil {
			t.Fatal(err)
		}

		go func() { r.done <- r.Run(t.Context()) }()

		if err := ending(t, r.fatal); !errors.Is(err, segue.ErrFenced) {
			t.Errorf("the node ended with %v, want %v", err, segue.ErrFenced)
		} else {
			t.Log(err)
		}
	})
}

// A node that starts with a copy of a live node's directory exits. The live node, which holds state, continues.
func TestStartWithACopyOfALiveNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bed := simulated(t)
		leader, cfg, node := bed.durable(t)
		inc := node.Inc()

		var twin *running

		poll(t, "a copy that can be read", func() bool { // the node writes meanwhile
			copied := cfg
			copied.DataDir = copyDir(t, cfg.DataDir)

			var err error
			twin, err = bed.newNode(copied, t.Output())

			return err == nil
		})

		go func() { twin.done <- twin.Run(t.Context()) }()

		if err := ending(t, twin.done); !errors.Is(err, segue.ErrFenced) {
			t.Errorf("the later node ended with %v, want %v", err, segue.ErrFenced)
		}

		if m, ok := leader.member(node.ID()); !ok || m.Fenced || m.Inc != inc || !node.Leased() {
			t.Errorf("the leader knows %+v, %v, want incarnation %d; the node has a lease: %v", m, ok, inc, node.Leased())
		}
	})
}

// A node with a directory from another cluster waits and reports why.
func TestStartWithTheDirectoryOfAnotherCluster(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bed := simulated(t)
		leader, cfg, node := bed.durable(t)
		node.crash(t)
		leader.crash(t)

		here := bed.found(t, cluster.Config{Keys: cfg.Keys})
		cfg.Join = []string{here.GossipAddr()}
		bed.start(t, cfg).says(t, "belongs to another cluster")
	})
}

// A node that formed a cluster alone and is then to join another one must not lead its
// own beside that: clients would find two owners of everything.
func TestFounderIsToJoinAnotherCluster(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bed := simulated(t)
		cfg := cluster.Config{Keys: keys(t), DataDir: t.TempDir()}
		bed.found(t, cfg).crash(t)

		here := bed.found(t, cluster.Config{Keys: cfg.Keys})
		cfg.Join = []string{here.GossipAddr()}

		r, err := bed.newNode(cfg, t.Output())
		if err != nil {
			t.Fatal(err)
		}

		ctx, cancel := context.WithTimeout(t.Context(), soon)
		defer cancel()

		err = r.Run(ctx)
		if !errors.Is(err, segue.ErrWrongCluster) || !strings.Contains(err.Error(), "keep this directory") {
			t.Errorf("the node ended with %v, want %v and what to do", err, segue.ErrWrongCluster)
		}

		if r.Joined() || r.Leased() {
			t.Error("it was a member of its own cluster")
		}

		if !here.Leased() {
			t.Error("the cluster that it was to join has suffered")
		}
	})
}

// A single-node cluster continues after a restart if its seeds are gone, or if it is its own only seed.
func TestFounderRestartsAlone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bed := simulated(t)
		for _, others := range []string{bed.unusedAddr(), ""} {
			cfg := cluster.Config{Keys: keys(t), DataDir: t.TempDir()}
			first := bed.found(t, cfg)
			first.crash(t)

			cfg.Bind = first.GossipAddr()
			cfg.Join = []string{cmp.Or(others, cfg.Bind)}
			again := bed.start(t, cfg)
			poll(t, "the node has a lease again", again.Leased)
			again.crash(t)
		}
	})
}

// Two nodes that restart with swapped directories swap IDs.
func TestStartWithExchangedDirectories(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bed := simulated(t)
		_, cfg, node := bed.durable(t)
		second := cfg
		second.DataDir = t.TempDir()
		other := bed.start(t, second)
		poll(t, "the second node has a lease", other.Leased)
		node.crash(t)
		other.crash(t)

		cfg.DataDir, second.DataDir = second.DataDir, cfg.DataDir
		cfg.Name, second.Name = node.name, other.name

		for _, r := range []*running{bed.start(t, cfg), bed.start(t, second)} {
			poll(t, r.name.String()+" has a lease", r.Leased)
		}
	})
}
