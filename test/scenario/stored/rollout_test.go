package stored_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// A rolloutFormat is the data directories of an old and a new node that ended during the rollout between them.
type rolloutFormat struct {
	base     node.Config
	request  *admin.StartRequest // nil if the new node starts the rollout
	phase    admin.Phase
	snapshot bool
}

// trialTime outlasts [reopenedAfter], so that a rollout is opened in the phase in which it was written.
const trialTime = 25 * time.Second

var (
	pausedRollout = rolloutFormat{
		base: node.Config{Checkpoint: true}, phase: admin.Paused,
		request: &admin.StartRequest{StageMS: admin.StageHold, BakeMS: 1000},
	}
	bakingRollout = rolloutFormat{
		base: node.Config{Checkpoint: true}, phase: admin.Baking, snapshot: true,
		request: &admin.StartRequest{BakeMS: trialTime.Milliseconds()},
	}
	automaticRollout = rolloutFormat{phase: admin.Gating, snapshot: true, base: node.Config{
		Durability: node.DurabilitySync, AutoRollout: true,
		Rollout: node.RolloutPolicy{Stages: []int{50, 100}, StageTime: trialTime, Gates: []string{"errors"}, Bake: time.Second},
	}}
)

func rolloutFile(name string, since int, f rolloutFormat) format {
	return format{name, since, f.write, f.check}
}

func (f rolloutFormat) write(t *testing.T, c *testcluster.Cluster, path string) {
	t.Helper()

	root := t.TempDir()
	old := c.Start(journalNode(f.base, root, "old", firstRelease))
	populateJournals(t, old)
	c.Launch(journalNode(f.base, root, "new", secondRelease))

	if f.request != nil {
		startRollout(t, c, old, *f.request)
	}

	awaitPhase(t, c, old, f.phase)

	if f.snapshot {
		forceSnapshot(t, c, root)
	}

	pack(t, stopAll(t, c, root, f.base.Checkpoint), path)
}

// check opens the file to take the rollout back, and again to complete it. The node that is left must have all state.
func (f rolloutFormat) check(t *testing.T, path string) {
	t.Helper()

	for _, finish := range []func(*testing.T, *testcluster.Cluster, admin.Rollout, string){takeBackRollout, completeRollout} {
		synctest.Test(t, func(t *testing.T) {
			c := reopen(t)
			root := unpack(t, path)
			old := c.Launch(journalNode(f.base, root, "old", firstRelease))
			c.Launch(journalNode(f.base, root, "new", secondRelease))

			finish(t, c, awaitPhase(t, c, old, f.phase), path)
			verifyTimers(t, c, c.Node(0), path)
			c.Kill(c.Nodes()...)
		})
	}
}

func completeRollout(t *testing.T, c *testcluster.Cluster, r admin.Rollout, path string) {
	t.Helper()

	old, next := c.Node(0), c.Node(1)

	c.WaitReady(old)
	verifyJournals(t, old, path)

	for awaitPhase(t, c, next, admin.Paused, admin.Completed).Phase == admin.Paused {
		_, err := old.Admin().ResumeRollout(t.Context(), r.Revision, admin.ResumeRequest{})
		fleettest.Must(t, err)
		c.Advance(time.Second)
	}

	wantAllShards(t, next, secondRelease)
	c.MustStop(old)
}

func takeBackRollout(t *testing.T, c *testcluster.Cluster, r admin.Rollout, path string) {
	t.Helper()

	old, next := c.Node(0), c.Node(1)

	c.WaitReady(old) // otherwise there is no node to roll back to
	c.Eventually(func() error {
		_, err := old.Admin().AbortRollout(t.Context(), r.Revision, admin.AbortRequest{})

		return err
	})
	awaitPhase(t, c, old, admin.RolledBack)
	c.WaitReady(old)
	verifyJournals(t, old, path)
	wantAllShards(t, old, firstRelease)
	c.MustStop(next)
}

func wantAllShards(t *testing.T, n *testcluster.Node, release string) {
	t.Helper()

	owners, err := n.Admin().Owners(t.Context(), admin.OwnerFilter{})
	fleettest.Must(t, err)

	for _, o := range owners {
		if o.Release != release {
			t.Errorf("shard %d is on release %q, want %s", o.Shard, o.Release, release)
		}
	}
}
