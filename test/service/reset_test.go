package service_test

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/internal/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testcluster"
	"github.com/segue-cluster/segue/node"
)

// A reset first abandons the hung turn. From a distant node, its second step arrives after the shard could have moved.
func TestLateResetOfAHungProcessRecordsNoLoss(t *testing.T) {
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

		c.Network().Delay(func(from, _ netip.Addr) time.Duration {
			if from == far {
				return 300 * time.Millisecond
			}

			return 0
		})

		_, err = old.Admin().Drain(t.Context(), old.Name().String())
		fleettest.Must(t, err)
		c.Advance(12 * time.Second)

		_, err = distant.Admin().ResetProcess(t.Context(), "c/hung")
		fleettest.Must(t, err)
		c.Advance(5 * time.Second)

		if losses, err := old.Admin().Losses(t.Context()); err != nil || len(losses) > 0 {
			t.Errorf("losses = %+v, %v, want none", losses, err)
		}
	})
}
