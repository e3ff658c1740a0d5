package sim_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/node"
)

// A plan is all that is drawn from a seed: the cluster and what goes wrong. Two
// runs of one plan differ only in the order in which Go runs goroutines that are
// ready at the same time, and in the random numbers of libraries.
type plan struct {
	seed      uint64
	length    time.Duration
	old, new  int // servers of each release
	voters    int // of the old ones
	founders  int // that may form the cluster, 0 for the voters
	shards    uint32
	fence     time.Duration
	processes int
	clients   int
	rest      time.Duration                             // of a client between two calls
	mirrors   int                                       // that the kind asks for
	more      func(s *server) node.Kind                 // another kind of a server; optional
	timeout   time.Duration                             // of calls without a deadline, 0 for the default
	copies    bool                                      // each book sends its entries to another process
	durable   bool                                      // nodes have a disk, with which they start again
	storage   ownership.Storage                         // makes all kinds durable; nothing may be lost then
	gentle    bool                                      // nothing lasts so long that anything may be lost
	formation time.Duration                             // how long the way to a cluster may take
	idle      func(ctx context.Context, w *world) error // before anybody calls; optional
	rounds    []round
}

// A round is some time with faults. After it the cluster must get well.
type round struct {
	length time.Duration
	faults []fault
	script func(ctx context.Context, w *world) error // what else happens; an error is a violation
}

// A fault is one thing that goes wrong.
type fault struct {
	kind kind
	at   time.Duration // since the round began
	last time.Duration
	a, b int // which servers; the meaning depends on the kind
}

type kind uint8

const (
	killed   kind = iota // a dies like kill -9, and starts again afterwards
	worn                 // the disk of a fails, if it has one
	paused               // a stands still
	stalled              // whoever owns most does
	asleep               // all machines sleep: only the clocks of leases notice
	isolated             // nobody reaches a
	halved               // those up to a do not reach the others
	oneWay               // a reaches b, and b does not reach a
	bridged              // those below a and above it only reach a
	noGossip             // gossip does not work from or to a
	noRaft               // nor does raft
	noCalls              // nor calls and control
	noMoves              // nor handoffs
	broken               // the connections of a break, once
	torn                 // those of handoffs do
	hungUp               // those of calls do
	lossy                // packets are lost
	slow                 // a is far away from the others
	moved                // a rollout to the other release begins
	drained              // a gives everything away, and may own again afterwards
	left                 // a stops in good order, and starts again afterwards
	kinds                // how many are drawn
	forced               // an operator takes a, which lives, for dead
	parted               // a and b do not reach each other, and everybody else does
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

// harsh reports whether a kind of fault costs what only one node has.
func (k kind) harsh() bool { return k == killed || k == worn }

// draw makes the plan of a seed, with rounds for so much time.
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

	// Without disks, the voters of a harsh plan may be gone for good.
	p.durable = !p.gentle || r.IntN(3) == 0

	for length > 0 {
		x := p.round(r)
		p.rounds = append(p.rounds, x)
		length -= x.length
	}

	return p
}

func (p *plan) round(r *rand.Rand) round {
	// What is away all the time of a gentle round is back before it is given up.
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

	// Every other round something breaks while state moves, which takes longer over
	// a slow link.
	if at := time.Duration(r.Int64N(int64(x.length / 2))); r.IntN(2) == 0 {
		add(slow, at)
		add(moved, at)
		add(kind(r.IntN(int(slow))), at+time.Duration(r.Int64N(int64(3*time.Second))))
	}

	return x
}

// String describes the plan for people.
func (p *plan) String() string {
	var b strings.Builder

	fmt.Fprintf(&b, "%d+%d servers, %d voters, %d shards, fence after %v, durable: %v, gentle: %v, copies: %v\n",
		p.old, p.new, p.voters, p.shards, p.fence, p.durable, p.gentle, p.copies)

	for i, x := range p.rounds {
		fmt.Fprintf(&b, "round %d, %v:", i+1, x.length.Round(time.Millisecond))

		for _, f := range x.faults {
			fmt.Fprintf(&b, " [%v at %v for %v, n%d n%d]", f.kind, f.at.Round(time.Millisecond), f.last.Round(time.Millisecond), f.a+1, f.b+1)
		}

		b.WriteByte('\n')
	}

	return b.String()
}
