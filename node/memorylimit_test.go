package node_test

import (
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// limitedTo100MiB makes a node use as many MiB as the returned value says.
func limitedTo100MiB(cfg *node.Config) *atomic.Uint64 {
	mib := new(atomic.Uint64)
	cfg.Memory = func() (used, limit uint64) { return mib.Load() << 20, 100 << 20 }

	return mib
}

// fillsAfter makes a node use a percentage of its memory once it has received the given number of records or blocks.
func fillsAfter(records int32, percent uint64, cfg *node.Config) *atomic.Uint64 {
	var received atomic.Int32

	mib := limitedTo100MiB(cfg)
	cfg.Trace.Came = func(_ segue.ShardID, kind handoff.FrameKind) {
		if (kind == handoff.FrameFlip || kind == handoff.FrameBlock) && received.Add(1) == records {
			mib.Store(percent)
		}
	}

	return mib
}

// incrementAll adds one to each of 80 counters.
func (c *nodes) incrementAll(n *testcluster.Node, want int64) {
	c.tb.Helper()

	for i := range 80 {
		if got, err := node.Call[sum](c.tb.Context(), n.Node, fmt.Sprint("counter/", i), add{By: 1}); err != nil || got.N != want {
			c.tb.Fatalf("counter/%d = %v, %v, want %d", i, got, err, want)
		}
	}
}

func TestMemoryLimitRefusesOnlyNewProcesses(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t)

		cfg := releaseWith("1.0.0", counterKind())
		mib := limitedTo100MiB(&cfg)
		n := c.Start(cfg)

		mib.Store(84)
		c.incrementAll(n, 1)
		mib.Store(85)
		c.incrementAll(n, 2)

		if _, err := node.Call[sum](c.ctx, n.Node, "counter/new", add{By: 1}); !errors.Is(err, segue.ErrMemoryLimit) {
			t.Errorf("call to a new process = %v, want %v", err, segue.ErrMemoryLimit)
		}

		c.awaitHealth(admin.Degraded, "low on memory")
		c.awaitPage(n, "/readyz", http.StatusOK)
		c.awaitPage(n, "/readyz/handoff", http.StatusServiceUnavailable, "85 of 100 MiB")
		c.awaitPage(n, "/metrics", http.StatusOK, "segue_memory_low 1")

		mib.Store(50)
		c.awaitHealth(admin.Healthy)

		wantAdd(t, n, "counter/new", 1, 1)
	})
}

func TestStopAvoidsTargetThatFillsUp(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t)

		old, cfg := releaseWith("1.0.0", counterKind()), releaseWith("1.0.1", counterKind())
		fillsAfter(5, 80, &cfg)

		owner := c.Start(old)
		peer := c.Start(old)
		small := c.Start(cfg)
		c.incrementAll(owner, 1)
		c.MustStop(owner)
		c.incrementAll(peer, 2)

		if m := c.memberOf(small); m.State != "low_on_memory" || m.Shards > 4 {
			t.Errorf("member = %+v, want it low on memory, with at most 4 of 8 shards", m)
		}
	})
}

func TestMirrorsWaitForMemory(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t)

		cfg := releaseWith("1.0.0", counterWith(schema.MustDefine[counter]("counter", 1), node.Mirrors(1)))
		cfg.BalanceAfter = time.Hour
		owner := c.Start(cfg)
		c.incrementAll(owner, 1)

		mib := fillsAfter(3, 91, &cfg) // a missing mirror is accepted up to 90%
		c.Start(cfg)
		c.Advance(10 * time.Second) // any node lacks its mirrors just after its start
		c.awaitHealth(admin.Degraded, "low on memory", "no mirror")
		c.incrementAll(owner, 2)

		mib.Store(0)
		c.awaitHealth(admin.Healthy)
		c.incrementAll(owner, 3)
	})
}

func TestRolloutAvoidsTargetThatFillsUp(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t)

		cfg := releaseWith("1.0.1", counterKind())
		owner, large := c.Start(releaseWith("1.0.0", counterKind())), c.Start(cfg)
		fillsAfter(1, 80, &cfg)
		c.Start(cfg)
		c.incrementAll(owner, 1)

		c.begin(owner.Admin(), admin.StartRequest{To: "1.0.1"})

		c.Await("the node with headroom owns every shard", func() bool { return c.memberOf(large).Shards == 8 })
		c.incrementAll(owner, 2)
	})
}
