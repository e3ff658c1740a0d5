package cluster_test

import (
	"context"
	"errors"
	"net/netip"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/testkit/sabotage"
)

// A dead voter that may return with its log keeps its vote until an operator removes it.
func TestRemoveServer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bed := simulated(t)
		ctx, cancel := context.WithTimeout(context.Background(), soon)
		defer cancel()

		k := keys(t)

		var list []*running

		for range 3 {
			cfg := cluster.Config{Keys: k, Expect: 3, DataDir: t.TempDir(), FenceAfter: lease}
			if len(list) > 0 {
				cfg.Join = []string{list[0].GossipAddr()}
			}

			list = append(list, bed.start(t, cfg))
		}

		for _, r := range list {
			poll(t, r.ID().String()+" has a lease", r.Leased)
		}

		stays, dead := list[0], list[1]

		if err := stays.RemoveServer(ctx, dead.ID()); !errors.Is(err, segue.ErrRefused) {
			t.Errorf("RemoveServer of a live member = %v, want %v", err, segue.ErrRefused)
		}

		dead.crash(t)
		poll(t, "the dead node is given up", func() bool {
			m, ok := stays.member(dead.ID())

			return ok && m.Fenced
		})

		if n := voters(stays); n != 3 {
			t.Errorf("%d voters after the death of one with a log, want 3", n)
		}

		if err := stays.RemoveServer(ctx, dead.ID()); err != nil {
			t.Fatal(err)
		}

		poll(t, "one voter is left, since two tolerate no more", func() bool { return voters(stays) == 1 })
	})
}

// A restarted node can win an election before it has applied its log. While it does so, its table and configuration are
// those of the past, so it must not report that any node is gone.
func TestNewLeaderConfirmsNoRemovalBeforeItsLogIsApplied(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bed, k := simulated(t), keys(t)
		configs := make([]cluster.Config, 3)

		for i := range configs {
			configs[i] = cluster.Config{Keys: k, DataDir: t.TempDir(), Voters: len(configs)}
		}

		nodes := bed.voters(t, configs...)
		for _, n := range nodes {
			n.crash(t)
		}

		bed.network.Delay(func(_, _ netip.Addr) time.Duration { return 80 * time.Millisecond })

		for i, cfg := range configs {
			cfg.Name, cfg.Bind = nodes[i].name, nodes[i].GossipAddr()
			cfg.Join = []string{nodes[0].GossipAddr()}
			nodes[i] = bed.start(t, cfg)
		}

		synctest.Wait()

		ctx, cancel := context.WithTimeout(t.Context(), soon)
		defer cancel()

		results := make(chan error, len(nodes))

		for _, n := range nodes {
			go func() { results <- n.RemoveServer(ctx, segue.NodeID{1}) }()
		}

		err := <-results
		applied := slices.ContainsFunc(nodes, func(n *running) bool {
			_, member := n.member(n.ID())

			return member
		})

		if err != nil || !applied {
			t.Errorf("RemoveServer() = %v, and a node has applied its log: %t; want nil and true", err, applied)
		}
	})
}

// The vote of a node that cannot write would leave a change that needs all three others, or that never commits.
func TestNodeWithAStalledDiskGetsNoVote(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bed, cfg := simulated(t), cluster.Config{Keys: keys(t), Lease: cluster.DefaultLease, Voters: 3}
		nodes := bed.voters(t, cfg, cfg, cfg)

		cfg.Join, cfg.DataDir = []string{nodes[0].GossipAddr()}, t.TempDir()
		standby := bed.start(t, cfg)

		poll(t, "the standby has a lease", standby.Leased)
		time.Sleep(3 * time.Second) // simulated: it may vote now

		defer sabotage.SlowWrites(filepath.Join(cfg.DataDir, "raft.db"), func() time.Duration { return 4 * time.Second })()

		ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
		defer cancel()

		if err := nodes[2].Leave(ctx); err == nil || at(nodes[0], standby.ID()).Raft.Votes() {
			t.Errorf("Leave() = %v, and the standby is a %s; want both to wait", err, at(nodes[0], standby.ID()).Raft)
		}
	})
}
