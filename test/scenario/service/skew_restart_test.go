//go:build scenarios

package service_test

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguemap"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store/memstore"
)

// Two of three nodes return from an outage, one of them with a wrong clock. No map entry expires early, whether it was
// written before or during the disagreement.
func TestRestartWithDisputedClocks(t *testing.T) {
	for _, skew := range []time.Duration{48 * time.Hour, -48 * time.Hour} {
		t.Run(skew.String(), func(t *testing.T) {
			onSite(t, true, func(t *testing.T, s *site) {
				t.Helper()
				restartWithDisputedClocks(t, s, skew)
			})
		})
	}
}

func restartWithDisputedClocks(t *testing.T, s *site, skew time.Duration) {
	t.Helper()

	entries := seguemap.MustDefine[counter]("entries", 1)
	nodes := make([]*seguetest.Node, 3)

	for i := range nodes {
		nodes[i] = s.start(node.Config{
			Kinds: []node.Kind{entries.Kind()}, DataDir: t.TempDir(), Voters: 3, FenceEarly: true, BalanceAfter: time.Second,
		})
	}

	relaunch := func(i int, skew time.Duration) {
		cfg := s.configs[nodes[i]]
		cfg.Store, cfg.WallClock = s.database.Open(), func() time.Time { return time.Now().Add(skew) }
		nodes[i] = s.Launch(cfg)
	}
	awaitStatus := func(voters int, reason string) {
		s.Eventually(func() error {
			status, err := nodes[0].Admin().Status(t.Context())
			if err == nil && (status.VotersHealthy < voters || !strings.Contains(fmt.Sprint(status.Reasons), reason)) {
				return fmt.Errorf("the status is %+v", status)
			}

			return err
		})
	}
	put := func(prefix string) {
		eachKey(func(key string) {
			if err := entries.Open(nodes[0].Node).Put(t.Context(), prefix+key, counter{}, seguemap.TTL(time.Hour)); err != nil {
				t.Fatal(err)
			}
		})
	}
	want := func(prefix string) {
		eachKey(func(key string) {
			if _, found, err := entries.Open(nodes[0].Node).Get(t.Context(), prefix+key); err != nil || !found {
				t.Fatalf("%s%s: found = %v, %v", prefix, key, found, err)
			}
		})
	}

	awaitStatus(3, "")
	s.Advance(5 * time.Second) // each node gets shards
	put("before-")
	s.crash()

	relaunch(0, 0)
	relaunch(1, skew)
	s.WaitReady(nodes[0])
	s.Advance(time.Minute) // the third node is fenced
	want("before-")
	put("during-")
	awaitStatus(1, "48h0m0s")

	relaunch(2, 0)
	awaitStatus(3, "the cluster's time")
	s.Kill(nodes[1]) // its timers are loaded from the store
	s.Advance(time.Minute)
	want("before-")
	want("during-")
}

// A cluster of two has one voter, which could load its store before the first poll of a distant peer returns.
func TestSoleVoterRestartsWithAFastClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, entries := t.TempDir(), seguemap.MustDefine[counter]("entries", 1)
		disks := map[string]*memstore.Disk{"voter": memstore.New(memstore.Config{}), "peer": memstore.New(memstore.Config{})}
		c := testcluster.New(t, testcluster.Config{})

		start := func(name string, skew time.Duration) *testcluster.Node {
			n := c.Launch(node.Config{
				Name: name, DataDir: filepath.Join(dir, name), Kinds: []node.Kind{entries.Kind()},
				Durability: node.DurabilitySync, Store: disks[name].Open(), WallClock: func() time.Time { return time.Now().Add(skew) },
			})
			c.WaitReady(n)

			return n
		}

		voter := start("voter", 0)
		m := entries.Open(start("peer", 0).Node)

		eachKey(func(key string) {
			if err := m.Put(t.Context(), key, counter{}, seguemap.TTL(time.Hour)); err != nil {
				t.Fatal(err)
			}
		})

		c.Advance(5 * time.Second)
		c.Network().Delay(func(_, _ netip.Addr) time.Duration { return 40 * time.Millisecond })
		c.Kill(voter)
		start("voter", 48*time.Hour)
		c.Advance(5 * time.Second)

		eachKey(func(key string) {
			if _, found, err := m.Get(t.Context(), key); err != nil || !found {
				t.Fatalf("%s: found = %v, %v", key, found, err)
			}
		})
	})
}
