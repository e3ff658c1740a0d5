//go:build scenarios

package service_test

import (
	"context"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/internal/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testcluster"
	"github.com/segue-cluster/segue/node"
)

// A reset first abandons the hung turn. From a distant node, its second step arrives after the shard could have moved.
// The shard is empty by then, and each retry takes longer than the interval between its owner's reports.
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
			c.AwaitWithin(20*time.Second, "the new owner records the loss", func() bool {
				losses, err := old.Admin().Losses(t.Context())

				return err == nil && len(losses) == 1
			})
			c.Kill(c.Nodes()...) // a stop would report the loss
			resetting.Wait()

			return
		}

		_, err = distant.Admin().ResetProcess(t.Context(), "c/hung")
		fleettest.Must(t, err)
		c.Advance(5 * time.Second)

		if losses, err := old.Admin().Losses(t.Context()); err != nil || len(losses) > 0 {
			t.Errorf("losses = %+v, %v, want none", losses, err)
		}
	})
}
