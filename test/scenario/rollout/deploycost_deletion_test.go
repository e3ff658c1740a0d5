//go:build scenarios

package rollout_test

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

// An old node deletes some shards while it mirrors others. A write waits for the running commit and for its own, so the
// mirror confirms it in time only if each commit deletes one shard at most.
func TestSlowDeletionsDropNoMirror(t *testing.T) {
	const perShard = 450 * time.Millisecond // an owner waits one second for its mirror

	synctest.Test(t, func(t *testing.T) {
		c, old := prepare(t, node.DurabilityAsync)

		deletions.Store(0)
		deletionTime.Store(int64(perShard))
		defer deletionTime.Store(0)

		stop := startClients(t, old[0])
		defer stop()

		c.Rollout("2.0.0")
		c.Advance(postponed + cartShards*perShard)
		awaitMirrors(t, c, "2.0.0")

		if got := deletions.Load(); got < 2*cartShards {
			t.Errorf("got %d deletions, want two for each of %d shards", got, cartShards)
		}

		for i, n := range c.Nodes() {
			if strings.Contains(n.Logs(), "mirror timed out") {
				t.Errorf("node%d dropped a mirror", i+1)
			}
		}
	})
}

// startClients writes to about three carts of each shard until stop is called.
func startClients(t *testing.T, via *seguetest.Node) (stop func()) {
	t.Helper()

	var (
		clients sync.WaitGroup
		stopped atomic.Bool
	)

	for i := range 3 * cartShards {
		clients.Go(func() {
			for ; !stopped.Load(); time.Sleep(100 * time.Millisecond) { // paces the client, in virtual time
				if _, err := node.Call[struct{}](t.Context(), via.Node, fmt.Sprint("cart/", i), fill{}); err != nil {
					t.Error(err)

					return
				}
			}
		})
	}

	return func() {
		stopped.Store(true)
		clients.Wait()
	}
}
