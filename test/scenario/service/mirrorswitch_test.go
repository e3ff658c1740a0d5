//go:build scenarios

package service_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// A switchCrash kills the owner of a shard with an async store while the shard's mirror is replaced.
type switchCrash struct {
	leads    bool          // the owner is also the leader
	restarts bool          // the owner restarts at once; otherwise its machine goes silent for good
	lags     bool          // the standby is unreachable while the owner restarts
	delay    time.Duration // since the owner sealed the standby's copy
}

// The owner dies between any two of the log entries that switch its mirror. Its store may lack the last write, so the
// shard must continue on the old mirror or the standby.
func TestOwnerWithStoreDiesDuringAMirrorSwitch(t *testing.T) {
	const latency = time.Millisecond

	for _, crash := range []switchCrash{{}, {leads: true}, {restarts: true}, {leads: true, restarts: true}, {leads: true, restarts: true, lags: true}} {
		for ; crash.delay < 20*latency; crash.delay += 2 * latency {
			t.Run(fmt.Sprintf("leads=%t,restarts=%t,lags=%t,after=%v", crash.leads, crash.restarts, crash.lags, crash.delay), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { crash.run(t, testcluster.New(t, testcluster.Config{Latency: latency})) })
			})
		}
	}
}

func (s switchCrash) run(t *testing.T, c *testcluster.Cluster) {
	t.Helper()

	x := beginSwitch(t, c, s.leads)
	time.Sleep(s.delay) // simulated time, which selects the log entry that the crash follows

	if !s.restarts {
		c.Partition(x.owner)
	}

	c.Kill(x.owner)

	if s.restarts {
		c.Launch(x.configs[x.owner.Name().String()])
	}

	if s.lags {
		time.Sleep(5 * time.Millisecond) // the standby learns that its stream is lost
		c.Partition(x.standby)
		c.Advance(3500 * time.Millisecond)
		c.Heal()
	}

	began := time.Now()
	expectCount(t, x.mirror, "get", 1)

	if took := time.Since(began); took > 10*time.Second {
		t.Errorf("the failover took %v; want no wait for the fence", took)
	}

	c.Advance(time.Second)

	if losses, err := x.mirror.Admin().Losses(t.Context()); err != nil || len(losses) > 0 {
		t.Errorf("losses = %+v, %v; want none", losses, err)
	}
}

// The owner is cut off between any two entries of the switch, and returns before its lease ends. The standby may have
// committed the pairing meanwhile, and then must not stay the mirror without the writes that follow.
func TestOwnerMissesTheCommitOfItsStandby(t *testing.T) {
	for delay := 8 * time.Millisecond; delay < 16*time.Millisecond; delay += time.Millisecond / 2 {
		t.Run(delay.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := testcluster.New(t, testcluster.Config{Latency: time.Millisecond})
				x := beginSwitch(t, c, false)
				time.Sleep(delay) // simulated time, which selects the log entry that the cut follows

				host := func(n *testcluster.Node) *memnet.Host { return c.Host(x.configs[n.Name().String()].Name) }
				c.Network().Cut(host(x.owner), host(x.mirror))
				c.Network().Reject(host(x.owner), host(x.standby))
				time.AfterFunc(2500*time.Millisecond, c.Heal)

				expectCount(t, x.owner, "add", 2)
				c.Advance(10 * time.Second)
				c.Partition(x.owner)
				c.Kill(x.owner)
				expectCount(t, x.mirror, "get", 2)
			})
		})
	}
}

// A mirrorSwitch is a cluster of three nodes in which the owner of the only shard has just sealed a standby's copy.
type mirrorSwitch struct {
	owner, mirror, standby *testcluster.Node

	configs map[string]node.Config // by the node's name
}

func beginSwitch(t *testing.T, c *testcluster.Cluster, ownerLeads bool) mirrorSwitch {
	t.Helper()

	sealed := make(chan struct{}, 16)
	configs := map[string]node.Config{}

	for _, name := range []string{"a", "b", "c"} {
		cfg := release("1.0.0", node.Mirrors(1), node.Durable(node.DurabilityAsync))
		cfg.Name, cfg.DataDir = name, t.TempDir()
		cfg.Voters, cfg.Shards = 3, 1
		cfg.Trace.Role = func(_ segue.ShardID, _, to handoff.Role) {
			if to == handoff.Committing {
				sealed <- struct{}{}
			}
		}

		configs[c.Start(cfg).Name().String()] = cfg
	}

	c.Advance(5 * time.Second)
	expectCount(t, c.Node(0), "add", 1)

	if !ownerLeads { // the first node leads, and owns the shard
		if _, err := c.Node(0).Admin().Drain(t.Context(), c.Node(0).Name().String()); err != nil {
			t.Fatal(err)
		}

		c.Advance(5 * time.Second)

		if _, err := c.Node(0).Admin().Undrain(t.Context(), c.Node(0).Name().String()); err != nil {
			t.Fatal(err)
		}
	}

	c.Advance(5 * time.Second)

	owners, err := c.Node(0).Admin().Owners(t.Context(), admin.OwnerFilter{})
	if err != nil || owners[0].Mirror == "" || (owners[0].Owner == c.Node(0).Name().String()) != ownerLeads {
		t.Fatalf("owners = %+v, %v; want a mirrored shard whose owner leads: %t", owners, err, ownerLeads)
	}

	named := func(id string) *testcluster.Node {
		return c.Nodes()[slices.IndexFunc(c.Nodes(), func(n *testcluster.Node) bool { return n.Name().String() == id })]
	}
	owner, mirror := named(owners[0].Owner), named(owners[0].Mirror)
	standby := c.Nodes()[slices.IndexFunc(c.Nodes(), func(n *testcluster.Node) bool { return n != owner && n != mirror })]

	for len(sealed) > 0 {
		<-sealed
	}

	go mirror.Admin().Drain(t.Context(), owners[0].Mirror)

	<-sealed

	return mirrorSwitch{owner: owner, mirror: mirror, standby: standby, configs: configs}
}

func expectCount(t *testing.T, n *testcluster.Node, message string, want int64) {
	t.Helper()

	ctx, cancel := context.WithTimeout(t.Context(), 2*cluster.DefaultFenceAfter)
	defer cancel()

	if got, err := node.Ask[counter](ctx, n.Node, "c/k", message, none{}); err != nil || got.N != want {
		t.Fatalf("%s = %d, %v; want %d", message, got.N, err, want)
	}
}
