//go:build scenarios

package service_test

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/memnet"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

// The only successor misses every ordinary progress poll, as an overloaded node does.
func TestVotePassesToASlowNode(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		cfg := node.Config{Release: "1.0.0", Voters: 1}
		old, next := c.Start(cfg), c.Start(cfg)

		memnet.Of(c).Delay(func(netip.Addr, netip.Addr) time.Duration { return 100 * time.Millisecond })
		c.Advance(time.Second)

		if err := c.Stop(old); err != nil {
			t.Fatal(err)
		}

		c.Advance(10 * time.Second)

		if s, err := next.Admin().Status(t.Context()); err != nil || s.Leader != next.Name().String() {
			t.Errorf("the leader is %q (%v), want %s", s.Leader, err, next.Name())
		}
	})
}
