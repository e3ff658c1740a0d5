package host

import (
	"testing"
	"time"

	"github.com/segue-cluster/segue"
)

// BenchmarkObserve measures what timings and rankings add to a turn. Compare it with the local
// calls of package node.
func BenchmarkObserve(b *testing.B) {
	for _, name := range []string{"metrics", "top"} {
		b.Run(name, func(b *testing.B) {
			h, p, m := &Host{}, &process{}, &Handler{Name: "add", runs: &runCounter{}}
			if name == "top" {
				h.profiles[0].Store(&profile{turns: map[segue.Address]*Activity{}})
			}

			for b.Loop() {
				h.observe(p, m, 3*time.Microsecond)
			}
		})
	}
}
