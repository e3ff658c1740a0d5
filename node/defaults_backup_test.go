package node_test

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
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

		c.Advance(3 * time.Minute)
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

func TestFixForAHungReleaseWaitsForNoBackup(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		type stall struct{}

		c, end := newFaultyNodes(t), make(chan struct{})
		c.Protect()

		defer close(end)

		cfg := plain("old", "1.0.0")
		cfg.Volatile = true // otherwise the rehearsal lets each process continue from its store
		cfg.Kinds = []node.Kind{counterWith(schema.MustDefine[counter]("counter", 1),
			node.On("stall", func(*node.Turn, *counter, stall) (struct{}, error) { <-end; return struct{}{}, nil }))}

		old := c.Start(cfg)
		c.wantAdded(1)

		for i := range defaultKeys {
			ctx, cancel := context.WithTimeout(c.ctx, 100*time.Millisecond)
			_, _ = node.Call[struct{}](ctx, old.Node, fmt.Sprint("counter/", i), stall{})

			cancel()
		}

		c.launchWithoutRoom("new")
		c.awaitLatest("a rollout has started", func(ro admin.Rollout) bool { return !ro.Phase.Ended() })
	})
}

func TestHungConversionDoesNotCancelTheBackup(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, end := startPlain(t, "old"), make(chan struct{})
		defer close(end)

		wantAdd(t, c.Node(0), "counter/odd", 7, 7)

		next := plain("new", "1.1.0")
		next.Kinds = []node.Kind{counterWith(schema.MustDefine[counter]("counter", 1, schema.AfterLoad(func(s *counter) error {
			if s.N == 7 {
				<-end
			}

			return nil
		})))}

		c.Launch(next)
		c.awaitLatest("a rollout has started", func(admin.Rollout) bool { return true })

		if kept, err := c.Node(0).Admin().Backups(c.ctx); err != nil || len(kept.Backups) != 1 {
			t.Errorf("the backups are %+v, %v; want one", kept, err)
		}
	})
}
