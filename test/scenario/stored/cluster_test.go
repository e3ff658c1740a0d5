package stored_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// settleTime is enough for a node to take a snapshot that is due, or to copy a backup.
const settleTime = 5 * time.Second

var hosts = []string{"a", "b", "c"}

// A clusterFormat is the data directories of three hosts that were stopped with checkpoints, or killed with a store.
// They use no feature that once raised the command level.
type clusterFormat struct {
	base     node.Config
	snapshot bool
}

func clusterFile(name string, since int, f clusterFormat) format {
	return format{name, since, f.write, f.check}
}

// start starts the hosts, with their data directories under root.
func (f clusterFormat) start(c *testcluster.Cluster, root string) *testcluster.Node {
	for _, name := range hosts {
		cfg := journalNode(f.base, root, name, firstRelease)
		cfg.Expect = len(hosts)

		for _, seed := range hosts {
			cfg.Join = append(cfg.Join, c.Addr(seed))
		}

		c.Launch(cfg)
	}

	c.WaitReady(c.Nodes()...)

	return c.Node(0)
}

func (f clusterFormat) write(t *testing.T, c *testcluster.Cluster, path string) {
	t.Helper()

	pack(t, f.run(t, c), path)
}

// run starts, populates and ends the cluster. It returns the parent of the data directories.
func (f clusterFormat) run(t *testing.T, c *testcluster.Cluster) string {
	t.Helper()

	root := t.TempDir()
	n := f.start(c, root)

	if f.snapshot {
		forceSnapshot(t, c, root)
	}

	populateJournals(t, n)

	return stopAll(t, c, root, f.base.Checkpoint)
}

// check starts the cluster on the same directories, and then uses the commands of the highest level:
// it rolls out to mirrored nodes, with stages and a gate.
func (f clusterFormat) check(t *testing.T, path string) {
	t.Helper()

	synctest.Test(t, func(t *testing.T) { f.verify(t, unpack(t, path), path) })
}

func (f clusterFormat) verify(t *testing.T, root, path string) {
	t.Helper()

	c := reopen(t)
	old := f.start(c, root)
	verifyJournals(t, old, path)

	former, mirrored := c.Nodes(), f.base
	mirrored.Mirrors = 1

	next := c.Start(journalNode(mirrored, root, "d", secondRelease))
	c.Start(journalNode(mirrored, root, "e", secondRelease))

	startRollout(t, c, old, admin.StartRequest{StageMS: 1000, BakeMS: 1000, Gates: []string{"crashes"}})
	awaitPhase(t, c, next, admin.Completed)
	c.MustStop(former...)

	c.Await("every shard has a mirror or a shared store", func() bool {
		s, err := next.Admin().Status(t.Context())

		return err == nil && (s.Shards.Mirrored == s.Shards.Total || f.base.Store != nil)
	})

	verifyTimers(t, c, next, path)
	c.Kill(c.Nodes()...)
}

// forceSnapshot fills the Raft log until every node has a snapshot. Its commands leave the table as it was.
func forceSnapshot(t *testing.T, c *testcluster.Cluster, root string) {
	t.Helper()

	const rounds = 260 // of two entries each; a snapshot is due after 512

	nodes := c.Nodes()
	keeper := c.Start(node.Config{Name: "keeper"})

	for range rounds {
		_, err := nodes[0].Admin().Drain(t.Context(), keeper.Name().String())
		fleettest.Must(t, err)

		_, err = nodes[0].Admin().Undrain(t.Context(), keeper.Name().String())
		fleettest.Must(t, err)
	}

	c.MustStop(keeper)
	c.AwaitWithin(settleTime, "every node has a snapshot", func() bool {
		found, _ := filepath.Glob(filepath.Join(root, "*", "snapshots", "*", "state.bin"))

		return len(found) >= len(nodes)
	})
}

// stopAll stops or kills all nodes at once, and returns a directory with what they left under root.
func stopAll(t *testing.T, c *testcluster.Cluster, root string, orderly bool) string {
	t.Helper()

	if orderly {
		c.MustStop(c.Nodes()...)

		return root
	}

	c.Kill(c.Nodes()...)

	dirs, err := os.ReadDir(root)
	fleettest.Must(t, err)

	disks := t.TempDir()
	for _, dir := range dirs {
		fleettest.Must(t, os.CopyFS(filepath.Join(disks, dir.Name()), os.DirFS(c.Dir(filepath.Join(root, dir.Name())))))
	}

	return disks
}

// startRollout starts a rollout to the second release, in two stages.
func startRollout(t *testing.T, c *testcluster.Cluster, n *testcluster.Node, r admin.StartRequest) {
	t.Helper()

	r.To, r.Stages = secondRelease, []int{50, 100}

	c.Eventually(func() error {
		_, err := n.Admin().StartRollout(t.Context(), r)

		return err
	})
}

// awaitPhase waits until the latest rollout is in one of the phases, and returns it.
func awaitPhase(t *testing.T, c *testcluster.Cluster, n *testcluster.Node, phases ...admin.Phase) (latest admin.Rollout) {
	t.Helper()

	c.Eventually(func() error {
		all, err := n.Admin().Rollouts(t.Context())
		if err != nil || len(all) == 0 || !slices.Contains(phases, all[0].Phase) {
			return errors.Join(err, fmt.Errorf("the rollouts are %+v, want the latest in one of %q", all, phases))
		}

		latest = all[0]

		return nil
	})

	return latest
}
