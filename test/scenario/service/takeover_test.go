//go:build scenarios

package service_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

const fencedEarly = "its state is in the shared store"

// startBalanced starts a node for each config, and returns once all own shards that were written.
func (s *site) startBalanced(configs ...node.Config) (nodes []*seguetest.Node) {
	s.t.Helper()

	for _, cfg := range configs {
		cfg.BalanceAfter = time.Millisecond
		nodes = append(nodes, s.start(cfg))
	}

	s.Advance(3 * time.Second)
	eachKey(func(key string) { add(s.t, nodes[0], key, 1) })
	s.Advance(3 * time.Second)

	return nodes
}

// outageAfterKill returns for how long calls wait after the death of one of three nodes.
func outageAfterKill(t *testing.T, shared, leader bool, options ...node.KindOption) (outage time.Duration) {
	t.Helper()

	onSite(t, shared, func(t *testing.T, s *site) {
		t.Helper()

		s.volatile = !shared
		cfg := release("1.0.0", options...)
		cfg.Voters = 3
		nodes := s.startBalanced(cfg, cfg, cfg)

		status, err := s.Admin().Status(t.Context())
		must(t, err)

		victim := slices.IndexFunc(nodes, func(n *seguetest.Node) bool { return strings.HasSuffix(status.Leader, s.configs[n].Name) == leader })
		s.Kill(nodes[victim])

		began := time.Now()

		eachKey(func(key string) { add(t, nodes[(victim+1)%len(nodes)], key, 2) })

		outage = time.Since(began)

		s.wantNoLosses()
		s.Kill(s.Nodes()...) // a stop would wait for the dead voter
	})

	return outage
}

func TestSharedStoreFailsOverLikeAMirror(t *testing.T) {
	for _, leader := range []bool{false, true} {
		shared, mirrored := outageAfterKill(t, true, leader), outageAfterKill(t, false, leader, node.Mirrors(1))
		t.Logf("leader %v: %v with a shared store, %v with a mirror", leader, shared, mirrored)

		if leader {
			mirrored += 2 * time.Second // elections vary
		}

		if shared < time.Second || shared > mirrored*13/10 {
			t.Errorf("leader %v: the outage lasted %v of simulated time, want at most 1.3 times %v", leader, shared, mirrored)
		}
	}
}

// A fence ends a node that would have resumed, so it comes early only if that is harmless and useful.
func TestNodeIsNotFencedEarly(t *testing.T) {
	plain := release("1.0.0")
	async := release("1.0.0")
	volatile := release("1.0.0")
	async.Durability = node.DurabilityAsync
	volatile.Kinds = append(volatile.Kinds, node.NewKind(schema.MustDefine[counter]("cache", 1), node.Durable(node.DurabilityOff),
		action("touch", func(*node.Turn, *counter) error { return nil })))

	for name, c := range map[string]struct{ peer, isolated node.Config }{
		"it is async":            {plain, async},
		"its peer is async":      {async, plain},
		"it has a volatile kind": {volatile, volatile},
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, true, func(t *testing.T, s *site) {
				t.Helper()

				c.peer.Voters, c.isolated.Voters = 1, 1
				nodes := s.startBalanced(c.peer, c.isolated)

				s.Partition(nodes[1])
				s.Advance(2 * cluster.DefaultLease)
				s.Heal()

				eachKey(func(key string) { add(t, nodes[1], key, 2) })
				s.wantNoLosses()

				if logs := nodes[0].Logs(); !strings.Contains(logs, "suspending a node") || strings.Contains(logs, "fencing a node") {
					t.Errorf("want a suspension without a fence:\n%s", logs)
				}
			})
		})
	}
}

func TestExplicitFenceAfterIsHonored(t *testing.T) {
	const fenceAfter = cluster.DefaultFenceAfter

	for name, c := range map[string]struct {
		leader, isolated  time.Duration // FenceAfter
		fenceEarly, early bool
	}{
		"unset":                 {early: true},
		"set on the leader":     {leader: fenceAfter},
		"set on the other node": {isolated: fenceAfter},
		"set with FenceEarly":   {leader: fenceAfter, isolated: fenceAfter, fenceEarly: true, early: true},
	} {
		leader, isolated := release("1.0.0"), release("1.0.0")
		leader.FenceAfter, isolated.FenceAfter = c.leader, c.isolated
		leader.FenceEarly, isolated.FenceEarly = c.fenceEarly, c.fenceEarly
		leader.Voters, isolated.Voters = 1, 1

		t.Run(name, func(t *testing.T) {
			onSite(t, true, func(t *testing.T, s *site) {
				t.Helper()

				nodes := s.startBalanced(leader, isolated)
				fenced := func() bool { return strings.Contains(nodes[0].Logs(), "fencing a node") }

				s.Partition(nodes[1])
				s.Advance(fenceAfter - 2*time.Second)

				if fenced() != c.early {
					t.Errorf("fenced before %v: %v, want %v", fenceAfter, fenced(), c.early)
				}

				s.Advance(4 * time.Second)

				if !fenced() {
					t.Errorf("not fenced after %v", fenceAfter)
				}

				eachKey(func(key string) { add(t, nodes[0], key, 2) })
				s.Kill(nodes[1])
			})
		})
	}
}

// The two ends of a handoff can serve its processes without a lease. If both are fenced early,
// they must have stopped.
func TestEarlyFenceLeavesNoStaleReader(t *testing.T) {
	onSite(t, true, func(t *testing.T, s *site) {
		t.Helper()

		free := make(chan struct{})
		defer close(free)

		cfg := release("1.0.0", action("hang", func(*node.Turn, *counter) error { <-free; return nil }))
		cfg.Voters, cfg.DrainTimeout = 1, 5*time.Minute
		nodes := s.startBalanced(cfg, cfg, cfg)
		leader := nodes[0]
		source := nodes[1]
		target := nodes[2]

		for i := range 32 { // keeps the session of every shard open
			go func() { _, _ = node.Ask[counter](t.Context(), source.Node, fmt.Sprint("c/busy", i), "hang", none{}) }()
		}

		s.Advance(time.Second)
		source.Terminate()
		s.Advance(2 * time.Second)
		s.Partition(source, target)
		s.Advance(cluster.DefaultLease + time.Second)

		if n := strings.Count(leader.Logs(), fencedEarly); n != 2 {
			t.Fatalf("%d nodes were fenced early, want 2:\n%s", n, leader.Logs())
		}

		eachKey(func(key string) {
			add(t, leader, key, 2)

			ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
			defer cancel()

			if got, err := node.Ask[counter](ctx, source.Node, "c/"+key, "get", none{}); err == nil && got.N != 2 {
				t.Errorf("the fenced source reads %d from %s, want 2 or an error", got.N, key)
			}
		})

		s.wantNoLosses()
		s.Kill(source, target)
	})
}
