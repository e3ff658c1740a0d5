package node_test

import (
	"errors"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node"
)

// The last node of the planned release leaves while the plan waits for a distant owner to count its processes.
func TestPlanWhileItsTargetLeaves(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		kinds := []node.Kind{counterKind()}
		c := newNodes(t,
			node.Config{Expect: 1, Shards: 4, Voters: 1, Kinds: kinds},
			node.Config{Voters: 1, Kinds: kinds},
			node.Config{Release: "1.0.1", Voters: 1, Kinds: kinds},
		)
		planner, owner := c.Node(0), c.Node(1)
		c.Advance(time.Minute) // until the shards are balanced

		distant := netip.MustParseAddrPort(owner.Addrs().Gossip).Addr()
		c.Network().Delay(func(from, _ netip.Addr) time.Duration {
			if from == distant {
				return 500 * time.Millisecond
			}

			return 0
		})
		time.AfterFunc(10*time.Millisecond, c.Node(2).Terminate)

		if _, err := planner.Admin().Plan(c.ctx, admin.PlanRequest{To: "1.0.1"}); !errors.Is(err, segue.ErrNotFound) {
			t.Errorf("Plan() = %v, want %v", err, segue.ErrNotFound)
		}

		c.Network().Delay(func(_, _ netip.Addr) time.Duration { return 0 })
	})
}

func TestPlanShowsChangedOptions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var server mailServer

		old := server.kinds(node.ExpireIdle(72 * time.Hour))
		next := server.kinds(node.ExpireIdle(72*time.Second), retryEvery(time.Second, 3),
			node.WithLimits(handoff.Limits{Mailbox: 10, Once: 1024}))
		c := newNodes(t, node.Config{Shards: 2, Kinds: old},
			node.Config{Release: "1.0.1", Kinds: append(next, counterKind()), Durability: node.DurabilitySync, DataDir: t.TempDir()})

		want := []admin.ChangedOption{
			{Kind: "mailer", Option: "DefaultRetry", Old: "none", New: "3 attempts, 1s to 1s apart"},
			{Kind: "mailer", Option: "Durable", Old: "off", New: "sync"},
			{Kind: "mailer", Option: "ExpireIdle", Old: "72h0m0s", New: "1m12s"},
			{Kind: "mailer", Option: "Limits.Mailbox", Old: "1024", New: "10"},
		}

		for _, n := range c.Nodes() {
			if p, err := n.Admin().Plan(c.ctx, admin.PlanRequest{To: "1.0.1"}); err != nil || !slices.Equal(p.Options, want) {
				t.Errorf("Plan() has the options %v and the error %v, want %v", p.Options, err, want)
			}
		}
	})
}
