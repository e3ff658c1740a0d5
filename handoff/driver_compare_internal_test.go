package handoff

import (
	"math"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/protocol"
)

// Both kinds of mirrors are compared.
func TestMirrorsAreCompared(t *testing.T) {
	for name, mirror := range map[string]int{"in a bake": nodeA, "after a pairing": nodeB} {
		t.Run(name, func(t *testing.T) {
			var found atomic.Int32

			in(t, func(_ int, cfg *Config) { cfg.Trace.Mismatched = func() { found.Add(1) } }, func(c *testCluster) {
				all := addresses(20)
				c.populate(newClient(c, 1), all)

				if mirror == nodeA {
					c.baked()
				} else {
					c.mirrored()
				}

				c.nodes[mirror].driver.with(segue.ShardOf(all[0], testShards), func(r *Replica, at Moment, out *Effects) {
					r.Frame(&Frame{Kind: FrameDeath, Session: r.View().MirrorSession, Process: all[0], Ver: math.MaxUint64}, at, out)
				})
				time.Sleep(protocol.SweepInterval + time.Second)

				if got := found.Load(); got != 1 {
					t.Errorf("%d mismatches, want 1", got)
				}
			})
		})
	}
}
