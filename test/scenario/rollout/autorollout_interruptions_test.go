//go:build scenarios || postgres

package rollout_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
)

func TestCrashOfAllNodesIsNotBlamedOnTheNewRelease(t *testing.T) {
	onSite(t, onDisk, func(s *manualSite) {
		cfg := good("1.1.0")
		cfg.Rollout.StageTime = 20 * time.Second
		start := func() []*testcluster.Node {
			return []*testcluster.Node{s.launch("a", cfg), s.launch("b", cfg), s.launch("c", cfg)}
		}

		added := start()
		s.awaitUnready(added[0], "is gating")
		s.Advance(5 * time.Second)
		s.Kill(append(added, s.old)...)

		s.old = s.launch("old", good("1.0.0"))
		added = start()
		s.WaitReady(added...)
		s.wantStanding(added[0], admin.Approved, "completed")
	})
}

func TestOutagesStayExcusedWhenTheOldNodeIsReplaced(t *testing.T) {
	onSite(t, onDisk, func(s *manualSite) {
		cfg := good("1.1.0")
		cfg.Rollout.Bake = 2 * time.Minute
		start := func() []*testcluster.Node {
			return []*testcluster.Node{s.launch("a", cfg), s.launch("b", cfg), s.launch("c", cfg)}
		}

		added := start()
		s.awaitUnready(added[0], "is baking")

		for range 2 {
			s.Kill(append(added, s.old)...)
			s.old, added = s.launch("old", good("1.0.0")), start()
			s.Advance(20 * time.Second)
		}

		s.WaitReady(s.launch("replacement", good("1.0.0")))
		s.MustStop(s.old)
		s.Advance(2 * time.Minute)
		s.wantStanding(added[0], admin.Approved, "completed")
		s.wantCounters(added[0])
	})
}

// No old node crashes twice, because each is replaced after its outage.
func TestThirdOutageRejectsARelease(t *testing.T) {
	onSite(t, onDisk, func(s *manualSite) {
		cfg := good("1.1.0")
		cfg.Rollout.Bake = time.Hour
		start := func() []*testcluster.Node {
			return []*testcluster.Node{s.launch("a", cfg), s.launch("b", cfg), s.launch("c", cfg)}
		}

		added, name := start(), "old"

		for i := range 3 {
			s.awaitUnready(added[0], "is baking")
			s.Kill(append(added, s.old)...)
			added = start()
			former := s.launch(name, good("1.0.0"))
			s.Advance(20 * time.Second)

			name = fmt.Sprint("replacement", i)
			s.old = s.launch(name, good("1.0.0"))
			s.WaitReady(s.old)
			s.MustStop(former)
			s.Advance(2 * time.Minute)
		}

		s.awaitUnready(added[0], "crashes: interruption 3")
		s.wantCounters(s.old)
	})
}
