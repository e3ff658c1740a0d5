//go:build scenarios

package storage_test

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/runqueue"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
)

const namedWithin, clearedWithin = 30 * time.Second, 20 * time.Second

func (s *prodSite) hostOf(n *testcluster.Node) *memnet.Host { return s.Host(s.configs[n].Name) }

// delayLinks sets the round trip of the links that have all the given nodes as ends. Other links are fast.
func (s *prodSite) delayLinks(roundTrip time.Duration, ends ...*testcluster.Node) {
	var addrs []netip.Addr
	for _, n := range ends {
		addrs = append(addrs, netip.MustParseAddr(s.hostOf(n).IP()))
	}

	s.Network().Delay(func(from, to netip.Addr) time.Duration {
		if slices.ContainsFunc(addrs, func(a netip.Addr) bool { return a != from && a != to }) {
			return 0
		}

		return roundTrip / 2
	})
}

// watchReasons fails if a node gives a reason without the text during the span, or has not exactly count reasons at its end.
func (s *prodSite) watchReasons(span time.Duration, text string, count int) {
	s.t.Helper()

	for end, last := time.Now().Add(span), false; !last; s.Advance(time.Second) {
		last = time.Now().After(end)

		for _, n := range s.Nodes() {
			status, err := n.Admin().Status(s.t.Context())
			must(s.t, err)

			other := slices.ContainsFunc(status.Reasons, func(r string) bool { return text == "" || !strings.Contains(r, text) })
			if other || (last && len(status.Reasons) != count) {
				s.t.Fatalf("%s reports %q, want %d with %q", n.Name(), status.Reasons, count, text)
			}
		}
	}
}

func (s *prodSite) expectMetrics(n *testcluster.Node, series ...string) {
	s.t.Helper()

	code, text := n.Probe(s.t.Context(), "/metrics")
	for _, want := range series {
		if code != http.StatusOK || !strings.Contains(text, "\n"+want) {
			s.t.Errorf("the metrics of %s (status %d) lack %s", n.Name(), code, want)
		}
	}
}

func TestSlowPartsAreNamedWhileTheyAreSlow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := open(t, setup{flags: guideFlags, machines: "abc"})
		b, c := s.Node(1), s.Node(2)
		name, index := c.Name().String(), s.status().Index

		disks := func(d time.Duration, nodes ...*testcluster.Node) {
			for _, n := range nodes {
				s.hostOf(n).SyncTime.Store(int64(d))
			}
		}

		for _, fault := range []struct {
			set     func(time.Duration)
			text    string
			metrics []string
		}{
			{func(d time.Duration) { s.delayLinks(d, c) }, "the network of " + name + " is slow: round trips take 400ms", []string{
				`segue_slow{part="network",peer=""} 1`, `segue_peer_round_trip_seconds{peer="` + b.Name().String() + `"} 0.4`,
			}},
			{func(d time.Duration) { s.delayLinks(d, b, c) }, "the link between ", nil},
			{func(d time.Duration) { disks(d, c) }, "the disk of " + name + " is slow", []string{
				`segue_slow{part="disk",peer=""} 1`, "segue_disk_sync_seconds 0.4",
			}},
			{func(d time.Duration) { disks(d, s.Nodes()...) }, "disks are slow on ", nil},
		} {
			fault.set(400 * time.Millisecond)
			s.watchReasons(8*time.Second, "", 0)
			fault.set(0)
			s.watchReasons(clearedWithin, "", 0)

			fault.set(400 * time.Millisecond)
			s.watchReasons(namedWithin, fault.text, 1)
			s.expectMetrics(c, fault.metrics...)
			fault.set(0)
			s.watchReasons(clearedWithin, fault.text, 0)
		}

		if now := s.status().Index; now != index {
			t.Errorf("the Raft log grew from %d to %d entries", index, now)
		}
	})
}

func TestStarvedNodeIsNotBlamedOnItsNetwork(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var delay atomic.Int64

		s := open(t, setup{flags: guideFlags, machines: "abc"})
		cfg := s.configs[s.Node(0)]
		cfg.Name, cfg.DataDir = "starved", t.TempDir()
		cfg.Expect = 0
		s.Host(cfg.Name).RunQueue = func() runqueue.Reading { return runqueue.Reading{Procs: 1, Delay: time.Duration(delay.Load())} }

		n := s.launch(cfg)
		s.WaitReady(n)
		s.Advance(time.Minute)

		delay.Store(int64(100 * time.Millisecond))
		s.delayLinks(200*time.Millisecond, n)
		s.watchReasons(namedWithin, "", 0)
		s.watchReasons(namedWithin, n.Name().String()+" is short of CPU", 1)
		s.expectMetrics(n, `segue_slow{part="cpu",peer=""} 1`, "segue_scheduler_delay_seconds 0.09", "segue_scheduler_backlog 0")

		delay.Store(0)
		s.delayLinks(0)
		s.watchReasons(clearedWithin, "is short of CPU", 0)
	})
}

func TestNodesThatDoNotMeasureASlowPeerNameItToo(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := open(t, setup{flags: guideFlags, machines: "abc"})

		for machine := range strings.SplitSeq("defghijkl", "") {
			cfg := s.configs[s.Node(0)]
			cfg.Name, cfg.DataDir = machine, t.TempDir()
			cfg.Expect = 0
			s.WaitReady(s.launch(cfg))
		}

		s.delayLinks(400*time.Millisecond, s.Node(11))
		s.Advance(namedWithin)
		s.watchReasons(0, "the network of "+s.Node(11).Name().String(), 1)
	})
}

func TestNamedNodeCanBeDrainedAndReplaced(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := open(t, setup{flags: guideFlags, machines: "abc"})
		name, operator := s.Node(2).Name().String(), s.Node(0).Admin()

		s.delayLinks(400*time.Millisecond, s.Node(2))
		s.watchReasons(namedWithin, name, 1)

		if status := s.status(); status.Health != admin.Degraded || status.Next[0] != "segue drain "+name {
			t.Errorf("the status is %s and suggests %q", status.Health, status.Next)
		}

		m, err := operator.Drain(t.Context(), name)
		if err != nil || m.State != "slow" || m.Shards == 0 {
			t.Fatalf("the member is %s, with %d shards: %v", m.State, m.Shards, err)
		}

		s.Await("the node is drained", func() bool {
			owners, err := operator.Owners(t.Context(), admin.OwnerFilter{})

			return err == nil && !slices.ContainsFunc(owners, func(o admin.Owner) bool { return o.Owner == name || o.Mirror == name })
		})
		s.Advance(5 * time.Second)
		s.watchReasons(0, "already takes no shards", 1)
		s.WaitReady(s.deploy("1.0.1", 0)...)
		s.awaitShards("1.0.1")

		if got := s.observe("cart"); got != admin.LosesNothing {
			t.Errorf("lost %s", got)
		}
	})
}
