//go:build simulation

package sim_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

var observerSeeds = flag.Uint64("observer-seeds", 3, "how many seeds TestObservers runs")

// The faults of the other simulations strike a cluster in which a third of the nodes are
// outside Raft's configuration.
func TestObservers(t *testing.T) {
	for s := max(*seed, 1); s < max(*seed, 1)+*observerSeeds; s++ {
		t.Run(fmt.Sprint(s), func(t *testing.T) {
			p, r := draw(s, 0), rand.New(rand.NewPCG(s, 2))
			p.old = 10
			p.new = 9
			p.shards = 32

			for left := time.Minute; left > 0; left -= p.rounds[len(p.rounds)-1].length {
				p.rounds = append(p.rounds, p.round(r))
			}

			simulate(t, p).check(t)
		})
	}
}
