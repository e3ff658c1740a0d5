package stored_test

import (
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

var keepsBackups = node.Config{Checkpoint: true, Backups: node.BackupPolicy{Keep: 2}}

// writeKeptBackups archives the data directory of a node that holds the cluster's own backup from before a rollout.
// Every journal has changed since.
func writeKeptBackups(t *testing.T, c *testcluster.Cluster, path string) {
	t.Helper()

	root := t.TempDir()
	old := c.Start(journalNode(keepsBackups, t.TempDir(), "old", firstRelease))
	populateJournals(t, old)

	next := c.Start(journalNode(keepsBackups, root, "new", secondRelease))
	startRollout(t, c, old, admin.StartRequest{BakeMS: 1000})
	awaitPhase(t, c, next, admin.Completed)
	c.Advance(settleTime) // the new node copies the backup
	c.MustStop(old)

	for i := range journals {
		_, err := node.Call[int64](t.Context(), next.Node, journalAddress(i), deposit{1})
		fleettest.Must(t, err)
	}

	pack(t, stopAll(t, c, root, true), path)
}

func checkKeptBackups(t *testing.T, path string) {
	t.Helper()

	synctest.Test(t, func(t *testing.T) {
		c := reopen(t)
		c.Host("old") // so that the node gets its former address

		n := c.Start(journalNode(keepsBackups, unpack(t, path), "new", secondRelease))
		request := admin.KeptRestoreRequest{
			BeforeRollout: awaitPhase(t, c, n, admin.Completed).Revision, All: true, Timers: admin.TimersOriginal,
		}

		_, err := n.Admin().RestoreKept(t.Context(), request, nil)
		fleettest.Must(t, err)
		verifyJournals(t, n, path)
		verifyTimers(t, c, n, path)
	})
}
