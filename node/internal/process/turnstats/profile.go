package turnstats

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
)

const (
	maxProfiles = 4                      // concurrent profiles
	maxProfiled = 1 << 16                // processes in one profile, at which all but the top-ranked are dropped
	keptLeaders = 1 << 10                // processes that each ranking then keeps
	longRunning = 100 * time.Millisecond // a turn that has run this long is counted before it ends
)

// Activity sums up the turns of one process during a profile. It is part of the wire format.
type Activity struct {
	Process string        `msgpack:"p"`
	Turns   uint64        `msgpack:"n"`
	Total   time.Duration `msgpack:"t"`
	Longest time.Duration `msgpack:"l"`
	Message string        `msgpack:"m"` // the message of the longest turn
}

// Mean returns the mean duration of a turn.
func (a *Activity) Mean() time.Duration { return a.Total / time.Duration(max(a.Turns, 1)) }

// Ranking lists the leading processes of a node. It is part of the wire format.
type Ranking struct {
	Busiest []Activity `msgpack:"b"`
	Slowest []Activity `msgpack:"s"`
	Largest []Size     `msgpack:"l"`
	Sized   uint64     `msgpack:"z"` // processes that were measured for Largest
}

// A profile attributes sampled turns to processes during one [Stats.Rank]. It is unrelated to a node's profile for
// placing shards.
type profile struct {
	mu    sync.Mutex // guards turns
	turns map[segue.Address]*Activity
}

func (pr *profile) add(addr segue.Address, message string, took time.Duration, weight uint64) {
	pr.mu.Lock()
	defer pr.mu.Unlock()

	a := pr.turns[addr]
	if a == nil {
		if len(pr.turns) >= maxProfiled {
			pr.trim()
		}

		a = &Activity{Process: addr.String()}
		pr.turns[addr] = a
	}

	a.Turns += weight
	a.Total += took * time.Duration(weight)

	if took >= a.Longest {
		a.Longest, a.Message = took, message
	}
}

// trim drops all but the top-ranked processes. The lock is held.
func (pr *profile) trim() {
	busiest, slowest := pr.leaders(keptLeaders)
	clear(pr.turns)

	for _, a := range slices.Concat(busiest, slowest) {
		addr, _ := segue.ParseAddress(a.Process) // formatted from a valid address
		pr.turns[addr] = &a
	}
}

// leaders ranks the processes. The lock is held.
func (pr *profile) leaders(limit int) (busiest, slowest []Activity) {
	byTurns := leaderboard[Activity]{limit: limit, order: func(a, b Activity) int {
		return cmp.Or(cmp.Compare(b.Turns, a.Turns), cmp.Compare(a.Process, b.Process))
	}}
	byMean := leaderboard[Activity]{limit: limit, order: func(a, b Activity) int {
		return cmp.Or(cmp.Compare(b.Mean(), a.Mean()), cmp.Compare(a.Process, b.Process))
	}}

	for a := range maps.Values(pr.turns) {
		byTurns.offer(*a)
		byMean.offer(*a)
	}

	return byTurns.list, byMean.list
}

// A leaderboard keeps the first items in an order.
type leaderboard[T any] struct {
	limit int // at least 1
	order func(a, b T) int
	list  []T
}

func (l *leaderboard[T]) offer(item T) {
	if len(l.list) == l.limit {
		if l.order(item, l.list[l.limit-1]) >= 0 {
			return
		}

		l.list = l.list[:l.limit-1]
	}

	at, _ := slices.BinarySearchFunc(l.list, item, l.order)
	l.list = slices.Insert(l.list, at, item)
}

// Rank observes the processes of this node until ctx ends. The limit is at least 1.
func (s *Stats) Rank(ctx context.Context, sizes Sizes, limit int) (r Ranking, err error) {
	pr, slot := &profile{turns: map[segue.Address]*Activity{}}, 0

	for !s.profiles[slot].CompareAndSwap(nil, pr) {
		slot++
		if slot == maxProfiles {
			return r, fmt.Errorf("%d other rankings are in progress: %w", maxProfiles, segue.ErrBusy)
		}
	}

	s.restartSampling()
	r.Largest, r.Sized = largest(ctx, sizes, limit)

	<-ctx.Done()
	s.profiles[slot].Store(nil)

	for _, b := range s.host.Running(longRunning) {
		pr.add(b.Process, describeTurn(&b), b.For, 1)
	}

	pr.mu.Lock()
	defer pr.mu.Unlock()

	r.Busiest, r.Slowest = pr.leaders(limit)

	return r, nil
}
