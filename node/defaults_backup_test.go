package node_test

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/testcluster"
)

// launchWithoutRoom starts a node of the next release, whose directory for backups is full.
func (c *nodes) launchWithoutRoom(name string) *testcluster.Node {
	cfg := plain(name, "1.1.0")
	cfg.Backups.Dir = c.tb.TempDir()

	c.Host(name).Space = func(path string) (free, total int64) {
		if path == cfg.Backups.Dir {
			return 0, 1 << 40
		}

		return 1 << 40, 1 << 40
	}

	return c.Launch(cfg)
}

func TestAutomaticRolloutWaitsForItsBackup(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startPlain(t, "old")
		next := c.launchWithoutRoom("new")

		c.Advance(15 * time.Minute)
		c.awaitPage(next, "/readyz", http.StatusServiceUnavailable, "has no room", "segue backups skip")
		c.wantRollouts(0)

		if _, err := c.Node(0).Admin().SkipBackup(c.ctx); err != nil {
			t.Fatal(err)
		}

		c.awaitLatest("the rollout has completed", completed)

		if ro := c.wantRollouts(1)[0]; !ro.Automatic || len(ro.Gates) == 0 {
			t.Errorf("the rollout is %+v, want an automatic one with its gates", ro)
		}

		c.wantAdded(2)
	})
}

func TestOutageWaitsForNoBackup(t *testing.T) {
	t.Parallel()

	for _, end := range []func(*nodes){
		func(c *nodes) { c.MustStop(c.Node(0)) },
		func(c *nodes) { c.Kill(c.Node(0)) },
	} {
		synctest.Test(t, func(t *testing.T) {
			c := startPlain(t, "a")
			end(c)

			next := c.launchWithoutRoom("a")
			c.awaitLatest("the rollout has completed", completed)
			c.WaitReady(next)
			c.wantAdded(2)
		})
	}
}

func TestStopWaitsForNoBackup(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startPlain(t, "old")
		next := c.launchWithoutRoom("new")

		c.awaitPage(next, "/readyz", http.StatusServiceUnavailable, "segue backups skip")
		c.MustStop(c.Node(0))
		c.WaitReady(next)
		c.wantAdded(2)
	})
}
