//go:build scenarios

package service_test

import (
	"context"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// The owner runs the reset before the shard moves, however distant the operator's node is.
func TestLateResetOfAHungProcessRecordsNoLoss(t *testing.T) { resetFromAfar(t, false) }

func TestInterruptedResetLetsTheShardMove(t *testing.T) { resetFromAfar(t, true) }

func resetFromAfar(t *testing.T, interrupted bool) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.New(t, testcluster.Config{})
		start := func(cfg node.Config) *testcluster.Node {
			cfg.Voters = 1
			n := c.Launch(cfg)
			c.WaitReady(n)

			return n
		}

		hosting := release("1.0.0", action("create", func(*node.Turn, *counter) error { return nil }),
			action("hang", func(*node.Turn, *counter) error {
				<-t.Context().Done()

				return nil
			}))
		old := start(hosting)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()

		_, err := node.Ask[counter](ctx, old.Node, "c/hung", "create", none{})
		fleettest.Must(t, err)

		if _, err := node.Ask[counter](ctx, old.Node, "c/hung", "hang", none{}); err == nil {
			t.Fatal("the handler has returned")
		}

		start(hosting)

		distant := start(node.Config{})
		far := netip.MustParseAddrPort(distant.Addrs().Gossip).Addr()

		c.Network().Delay(func(from, to netip.Addr) time.Duration {
			if from == far || to == far {
				return 300 * time.Millisecond
			}

			return 0
		})

		_, err = old.Admin().Drain(t.Context(), old.Name().String())
		fleettest.Must(t, err)
		c.Advance(12 * time.Second)

		if interrupted {
			var resetting sync.WaitGroup

			resetting.Go(func() { _, _ = distant.Admin().ResetProcess(t.Context(), "c/hung") })
			c.AwaitWithin(10*time.Second, "the turn is abandoned", func() bool { return old.Log.Has("abandoned a stuck handler") })
			c.Kill(distant)

			defer resetting.Wait()
		} else {
			_, err = distant.Admin().ResetProcess(t.Context(), "c/hung")
			fleettest.Must(t, err)
		}

		c.AwaitWithin(20*time.Second, "the process has moved", func() bool {
			owned, err := old.Admin().Owners(t.Context(), admin.OwnerFilter{Node: old.Name().String()})

			return err == nil && len(owned) == 0
		})
		c.Advance(5 * time.Second)

		if losses, err := old.Admin().Losses(t.Context()); err != nil || len(losses) > 0 {
			t.Errorf("losses = %+v, %v, want none", losses, err)
		}
	})
}

// A distant caller's first write to a shard succeeds, although each attempt takes longer than the interval between the owner's
// reports that the shard is empty.
func TestFirstWriteOfADistantCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.New(t, testcluster.Config{})
		hosting := release("1.0.0", action("create", func(*node.Turn, *counter) error { return nil }))
		hosting.Voters = 1
		c.WaitReady(c.Launch(hosting))

		distant := c.Launch(node.Config{Voters: 1})
		c.WaitReady(distant)
		c.Network().Delay(func(_, _ netip.Addr) time.Duration { return 300 * time.Millisecond })

		_, err := distant.Admin().ResetProcess(t.Context(), "c/first")
		fleettest.Must(t, err)
	})
}
