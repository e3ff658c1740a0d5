//go:build scenarios || simulation

package sim_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node"
)

// A plan holds the cluster and the faults that a seed determines. Two runs of one plan differ only in goroutine
// scheduling and in the random numbers of libraries.
type plan struct {
	seed      uint64
	length    time.Duration
	old, new  int // servers of each release
	voters    int // voters among the old servers
	founders  int // servers that may form the cluster; 0 for the voters
	shards    uint32
	fence     time.Duration
	failover  [3]time.Duration
	processes int
	clients   int
	rest      time.Duration                             // mean pause of a client between calls
	mirrors   int                                       // mirrors that the kind requests
	more      func(s *server) node.Kind                 // returns an additional kind for a server; optional
	timeout   time.Duration                             // of calls without a deadline, 0 for the default
	copies    bool                                      // each book sends its entries to another process
	durable   bool                                      // nodes keep their data directories across restarts
	storage   ownership.Storage                         // makes all kinds durable; nothing may be lost then
	gentle    bool                                      // all faults are too short to justify a loss
	formation time.Duration                             // time limit for forming the cluster
	idle      func(ctx context.Context, w *world) error // runs before the clients start; optional
	rounds    []round
}

// A round is a period with faults, after which the cluster must recover.
type round struct {
	length time.Duration
	faults []fault
	script func(ctx context.Context, w *world) error // runs beside the faults; an error is a violation
}

// A fault is one injected failure or operation.
type fault struct {
	kind kind
	at   time.Duration // since the round began
	last time.Duration
	a, b int // which servers; the meaning depends on the kind
}

type kind uint8

const (
	killed   kind = iota // a is killed as by kill -9, and restarts afterwards
	worn                 // the disk of a fails, if it has one
	paused               // a is paused as by SIGSTOP
	stalled              // the owner of the most shards is paused
	asleep               // all machines are suspended; only the lease clocks advance
	isolated             // a is partitioned from all others
	halved               // the servers up to a are partitioned from the rest
	oneWay               // a reaches b, and b does not reach a
	bridged              // the servers below a and those above it are connected only through a
	noGossip             // gossip from and to a is blocked
	noRaft               // likewise for Raft
	noCalls              // likewise for calls and control requests
	noMoves              // likewise for handoffs
	broken               // the connections of a are reset once
	torn                 // likewise, but only handoff connections
	hungUp               // likewise, but only call connections
	lossy                // packets are lost
	slow                 // the links of a have high latency
	moved                // a rollout to the other release begins
	drained              // a is drained, and may own shards again afterwards
	left                 // a stops gracefully, and restarts afterwards
	kinds                // the number of kinds that plans draw from
	forced               // an operator forces a to leave while it is alive
	parted               // only a and b are partitioned from each other
	undone               // the last rollout is undone
	blackout             // all machines lose power, and start one after the other
	full                 // the store of a refuses writes
)

var kindNames = [...]string{
	"killed", "worn", "paused", "stalled", "asleep", "isolated", "halved", "one way", "bridged", "no gossip", "no raft", "no calls",
	"no moves", "broken", "torn", "hung up", "lossy", "slow", "moved", "drained", "left", "", "forced",
	"parted", "undone", "blackout", "full",
}

func (k kind) String() string { return kindNames[k] }

// harsh reports whether a kind of fault can lose unmirrored state.
func (k kind) harsh() bool { return k == killed || k == worn }

// draw returns the plan of a seed, with enough rounds to fill the given time.
func draw(seed uint64, length time.Duration) *plan {
	r := rand.New(rand.NewPCG(seed, 0))
	p := &plan{
		seed: seed, length: length, old: 3, new: 1 + r.IntN(3), voters: 3, shards: 8 << r.IntN(2), processes: 24, clients: 3,
		rest: 200 * time.Millisecond, gentle: r.IntN(2) == 0, fence: 30 * time.Second, formation: time.Minute,
		copies: seed%3 != 1,
	}

	// Enough processes for blocks. Each gets too few writes to refill a copy that was lost.
	if seed%5 == 4 {
		p.processes, p.copies = 8*int(p.shards), false
	}

	if r.IntN(4) == 0 {
		p.old, p.voters = 5, 5
	}

	if !p.gentle {
		p.fence = time.Duration(5+r.IntN(6)) * time.Second
	}

	// Without disks, a harsh plan could lose its voters permanently.
	p.durable = !p.gentle || r.IntN(3) == 0

	for length > 0 {
		x := p.round(r)
		p.rounds = append(p.rounds, x)
		length -= x.length
	}

	return p
}

func (p *plan) round(r *rand.Rand) round {
	// A node that is absent for a whole gentle round returns before it is fenced.
	x := round{length: 10*time.Second + time.Duration(r.Int64N(int64(15*time.Second)))}
	if !p.gentle {
		x.length += time.Duration(r.Int64N(int64(time.Minute)))
	}

	add := func(k kind, at time.Duration) {
		if p.gentle && k.harsh() {
			return
		}

		x.faults = append(x.faults, fault{
			kind: k, at: at, last: time.Duration(r.Int64N(int64(x.length - at))), a: r.IntN(p.old + p.new), b: r.IntN(p.old + p.new),
		})
	}

	for range 1 + r.IntN(4) {
		add(kind(r.IntN(int(kinds))), time.Duration(r.Int64N(int64(x.length*3/4))))
	}

	// In every other round, a fault strikes during a move, which a slow link prolongs.
	if at := time.Duration(r.Int64N(int64(x.length / 2))); r.IntN(2) == 0 {
		add(slow, at)
		add(moved, at)
		add(kind(r.IntN(int(slow))), at+time.Duration(r.Int64N(int64(3*time.Second))))
	}

	return x
}

// String describes the plan for a failure report.
func (p *plan) String() string {
	var b strings.Builder

	fmt.Fprintf(&b, "%d+%d servers, %d voters, %d shards, fence after %v, durable: %v, gentle: %v, copies: %v\n",
		p.old, p.new, p.voters, p.shards, p.fence, p.durable, p.gentle, p.copies)
	fmt.Fprintf(&b, "failover after one of %v\n", p.failover)

	for i, x := range p.rounds {
		fmt.Fprintf(&b, "round %d, %v:", i+1, x.length.Round(time.Millisecond))

		for _, f := range x.faults {
			fmt.Fprintf(&b, " [%v at %v for %v, n%d n%d]", f.kind, f.at.Round(time.Millisecond), f.last.Round(time.Millisecond), f.a+1, f.b+1)
		}

		b.WriteByte('\n')
	}

	return b.String()
}
