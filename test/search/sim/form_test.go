//go:build scenarios || simulation

package sim_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
)

// Three to five nodes that expect three form exactly one cluster, for any start order and any partitions.
func TestTwoClustersAreNeverFormed(t *testing.T) {
	cookie := testcluster.NewCookieFile(t)

	for s := range uint64(25) {
		t.Run(fmt.Sprint("seed ", s), func(t *testing.T) {
			cryptotest.SetGlobalRandom(t, s)
			synctest.Test(t, func(t *testing.T) {
				r := rand.New(rand.NewPCG(s, 2))
				p := draw(s, 0)
				p.old = 3 + r.IntN(3)
				p.new = 0
				p.voters = 3
				p.founders = 5
				p.fence = cluster.DefaultFenceAfter
				p.durable = false

				w := newWorld(p, t.TempDir(), cookie)
				defer w.end()

				w.formWith(t, r)
			})
		})
	}
}

// formWith starts the servers during partitions. If they formed two clusters, their tables would never agree.
func (w *world) formWith(t *testing.T, r *rand.Rand) {
	t.Helper()

	last := len(w.servers) / 2
	if w.plan.old == 5 {
		// Two pairs reach only the last node, with which each could form a cluster.
		w.running.Go(func() { w.strike(t.Context(), fault{kind: bridged, a: last, last: 10 * time.Second}) })
	} else {
		w.running.Go(func() {
			w.strike(t.Context(), fault{kind: kind(r.IntN(int(noMoves-isolated))) + isolated, a: r.IntN(w.plan.old), last: 10 * time.Second})
		})
	}

	for i, s := range w.servers {
		if i != last {
			s.start()
		}
	}

	time.Sleep(time.Second + time.Duration(r.Int64N(int64(time.Second))))
	w.servers[last].start()

	if took, err := w.within(t.Context(), 2*time.Minute, w.settled); err != nil {
		t.Errorf("%d nodes form no cluster within %v: %v\n%s", len(w.servers), took, err, &w.lines)
	}
}
