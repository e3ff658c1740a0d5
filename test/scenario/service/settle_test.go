//go:build scenarios

package service_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/memnet"
	"github.com/segue-cluster/segue/node"
)

func TestCleanStopOfATargetThatMissedItsCommit(t *testing.T) {
	onSite(t, false, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		cfg := release("1.0.0")
		cfg.Durability = node.DurabilityAsync
		cfg.Shards = 1
		cfg.Voters = 1
		cfg.DrainTimeout = 4 * time.Second
		source, target := s.start(cfg), s.start(cfg)
		add(t, source, "k", 1)

		memnet.Of(s.Cluster).Delay(func(from, to netip.Addr) time.Duration {
			if from == to {
				return 0
			}

			return 10 * time.Millisecond
		})

		if _, err := source.Admin().Drain(t.Context(), source.Name().String()); err != nil {
			t.Fatal(err)
		}

		for began := time.Now(); len(s.shardsOf(target)) == 0; s.Advance(time.Millisecond) {
			if time.Since(began) > time.Second {
				t.Fatal("the shard has not moved")
			}
		}

		s.Partition(target)
		t.Log(s.Stop(source, target)) // neither can leave
		s.Heal()

		source, target = s.launch(s.configs[source]), s.launch(s.configs[target])
		s.WaitReady(source, target)
		add(t, source, "k", 2)
		s.wantNoLosses()
	})
}
