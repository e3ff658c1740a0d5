//go:build simulation

package sim_test

import (
	"flag"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/testkit/sabotage"
)

var durableSeeds = flag.Uint64("durable-seeds", 2, "how many seeds to simulate with sync durability on each store")

var storages = map[string]ownership.Storage{"embedded": ownership.StorageLocal, "shared": ownership.StorageShared}

func TestDurableThroughPowerLosses(t *testing.T) {
	for name, storage := range storages {
		t.Run(name, func(t *testing.T) {
			for seed := *first; seed < *first+*durableSeeds && !t.Failed(); seed++ {
				simulate(t, powerCuts(seed, storage, 10)).check(t)
			}
		})
	}
}

// The faults of every other simulation, and full disks, lose nothing either.
func TestDurableThroughFaults(t *testing.T) {
	for name, storage := range storages {
		t.Run(name, func(t *testing.T) {
			for seed := *first; seed < *first+*durableSeeds && !t.Failed(); seed++ {
				p, r := withFailover(draw(seed, max(*length, 4*time.Minute))), rand.New(rand.NewPCG(seed, 3))
				p.storage = storage
				p.durable = true
				p.mirrors = int(seed % 2)

				for i := range p.rounds {
					x := &p.rounds[i]
					x.faults = append(x.faults, fault{
						kind: []kind{full, blackout}[i%2], at: time.Duration(r.Int64N(int64(x.length))), last: 4 * time.Second, a: r.IntN(p.old + p.new),
					})
				}

				simulate(t, p).check(t)
			}
		})
	}
}

func TestDurableWithoutTheSync(t *testing.T) {
	defer sabotage.TurnOff(sabotage.None)

	sabotage.TurnOff(sabotage.Sync)

	for name, storage := range storages {
		t.Run(name, func(t *testing.T) {
			for try := range uint64(12) { // a power cut must fall between a reply and its sync
				p := powerCuts(*first+try, storage, 10)
				p.clients = 16
				p.rest = 10 * time.Millisecond
				p.mirrors = 0

				if r := simulate(t, p); r.violated() {
					t.Log("noticed", r.violations[0])

					return
				}
			}

			t.Error("replies that did not wait for the sync went unnoticed")
		})
	}
}
