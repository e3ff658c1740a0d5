//go:build scenarios

package service_test

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// mirrorsByNode counts the mirrors of each node, and under "" the shards that have none.
func mirrorsByNode(t *testing.T, n *testcluster.Node) map[string]int {
	t.Helper()

	owners, err := n.Admin().Owners(t.Context(), admin.OwnerFilter{})
	if err != nil {
		t.Fatal(err)
	}

	counts := map[string]int{}
	for _, o := range owners {
		counts[o.Mirror]++
	}

	return counts
}

// A node that returns from a drain gets its share of the mirrors.
func TestMirrorsEvenOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.New(t, testcluster.Config{Latency: time.Millisecond})

		for _, name := range []string{"a", "b", "c"} {
			cfg := release("1.0.0", node.Mirrors(1))
			cfg.Name, cfg.BalanceAfter = name, 5*time.Second
			cfg.Voters, cfg.Expect = 3, 3
			cfg.Shards, cfg.Mirrors = 48, 1
			c.Launch(cfg)
		}

		c.Advance(10 * time.Second)

		first, last := c.Node(0), c.Node(2).Name().String()
		if got := mirrorsByNode(t, first); got[last] != 16 {
			t.Fatalf("a new cluster has the mirrors %v, want 16 on each node", got)
		}

		if _, err := first.Admin().Drain(t.Context(), last); err != nil {
			t.Fatal(err)
		}

		c.Advance(10 * time.Second)

		if _, err := first.Admin().Undrain(t.Context(), last); err != nil {
			t.Fatal(err)
		}

		for range 60 {
			c.Advance(time.Second)

			if status, err := first.Admin().Status(t.Context()); err != nil || status.Health != admin.Healthy {
				t.Fatalf("status = %+v, %v; want healthy", status, err)
			}
		}

		if got := mirrorsByNode(t, first); got[last] != 16 {
			t.Errorf("the mirrors are %v, want 16 on each node", got)
		}
	})
}

// A better failure domain appears, but every copy to it times out. The shard keeps the mirror that it has.
func TestMirrorOutlastsAFailingReplacement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.New(t, testcluster.Config{Latency: time.Millisecond})
		start := func(name, zone string) *testcluster.Node {
			cfg := release("1.0.0", node.Mirrors(1))
			cfg.Name, cfg.Zone = name, zone
			cfg.Shards, cfg.Mirrors = 1, 1
			cfg.HandoffTimeout = 20 * time.Millisecond

			return c.Start(cfg)
		}
		owner, mirror := start("a", "near"), start("b", "near").Name().String()

		c.Advance(5 * time.Second)
		expectCount(t, owner, "add", 1)

		far := netip.MustParseAddr(c.Host("c").IP())
		c.Network().Delay(func(from, to netip.Addr) time.Duration {
			if from == far || to == far {
				return 150 * time.Millisecond
			}

			return time.Millisecond
		})
		start("c", "far")

		for range 300 {
			c.Advance(time.Second)

			if got := mirrorsByNode(t, owner); got[mirror] != 1 {
				t.Fatalf("the mirrors are %v, want one on %s", got, mirror)
			}
		}
	})
}
