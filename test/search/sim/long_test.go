//go:build simulation

package sim_test

import (
	"flag"
	"testing"
	"time"
)

var (
	runs   = flag.Uint64("runs", 25, "how many seeds TestHours simulates")
	first  = flag.Uint64("first", 1000, "the first seed; others follow")
	pauses = flag.Int("pauses", 200, "how often an owner stands still for longer than it is waited for")
)

// Consecutive seeds, each of several simulated minutes.
func TestHours(t *testing.T) {
	var (
		virtual time.Duration
		writes  int
		seed    = *first
	)

	for ; seed < *first+*runs && !t.Failed(); seed++ {
		r := simulate(t, withFailover(draw(seed, max(*length, 10*time.Minute))))
		r.check(t)

		virtual += r.virtual
		writes += r.history.acked
	}

	t.Logf("seeds %d to %d: %.1f simulated hours, %d writes", *first, seed-1, virtual.Hours(), writes)
}

// The owner of the most shards is repeatedly paused until its shards fail over. After resuming, it must not serve stale
// state.
func TestPausesOfOwners(t *testing.T) {
	p := draw(*first, 0)
	p.old = 4
	p.new = 0
	p.voters = 3
	p.durable = false
	p.gentle = false
	p.fence = 5 * time.Second
	p.clients = 6
	p.rest = 50 * time.Millisecond

	for i := range *pauses {
		at := time.Duration(i*7%10) * 50 * time.Millisecond
		last := p.fence + time.Duration(i*3%8)*200*time.Millisecond
		p.rounds = append(p.rounds, round{length: at + last, faults: []fault{{kind: stalled, at: at, last: last, a: i % p.old}}})
	}

	r := simulate(t, p)
	r.check(t)
	t.Logf("%d of %d pauses of owners, %d writes and %d reads answered", len(r.well), *pauses, r.history.acked, r.history.reads)
}
