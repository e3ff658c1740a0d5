package turnstats

import (
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// BenchmarkObserve measures what timings and rankings add to a turn. Compare it with the local
// calls of package node.
func BenchmarkObserve(b *testing.B) {
	for _, name := range []string{"metrics", "top"} {
		b.Run(name, func(b *testing.B) {
			s, m := &Stats{runs: newRunCounters(1)}, &kind.Handler{Name: "add"}
			if name == "top" {
				s.profiles[0].Store(&profile{turns: map[segue.Address]*Activity{}})
			}

			for b.Loop() {
				s.observe(0, segue.Address{}, m, 3*time.Microsecond, true)
			}
		})
	}
}
