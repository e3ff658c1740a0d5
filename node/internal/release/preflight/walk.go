package preflight

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/text/phrase"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/release/answers"
)

const (
	// The time between two attempts at a shard whose owner does not answer or changes.
	shardPause = 250 * time.Millisecond
	// How long a check waits for one owner, and a rehearsal for any owner, so that they outlast restarts. If they had
	// to start over after each crash, the fix for a release that crashes in a loop would never be rolled out.
	ownerWait = 20 * time.Second
	// How many shards of a route (a source and a target) may fail in a row before its remaining shards are
	// skipped.
	maxFailedShards = 3
	// How long an owner is asked for the processes that it postponed because they were too busy to copy.
	busyTime = 30 * time.Second
)

// run rehearses the moves, all owners at the same time, and then the processes that were busy.
func (x *rehearsal) run(ctx context.Context, moves []ownership.Move) {
	byOwner := map[segue.NodeID][]ownership.Move{}

	x.svc.Cluster.Table(func(t *ownership.Table) {
		for _, m := range moves {
			owner := t.Shards[m.Shard].Owner
			byOwner[owner] = append(byOwner[owner], m)
		}
	})

	var owners sync.WaitGroup
	for _, moves := range byOwner {
		owners.Go(func() { x.follow(ctx, moves) })
	}

	owners.Wait()

	until := time.Now().Add(busyTime)
	if !x.until.IsZero() { // a time-limited sample does not wait for busy processes
		until = time.Now()
	}

	eachRoute(x.busy, func(w route, busy []string) { x.revisit(ctx, w, busy, until) })
}

// eachRoute visits the routes of one owner in turn, and those of different owners concurrently.
func eachRoute(routes map[route][]string, visit func(route, []string)) {
	byOwner := map[segue.NodeID][]route{}
	for w := range routes {
		byOwner[w.from] = append(byOwner[w.from], w)
	}

	var wg sync.WaitGroup

	for _, list := range byOwner {
		wg.Go(func() {
			for _, w := range list {
				visit(w, routes[w])
			}
		})
	}

	wg.Wait()
}

// An itinerary is what remains of one owner's moves.
type itinerary struct {
	moves []ownership.Move
	after string // the cursor in the first shard
	// The most moves in one request. It is 1 after a failure, so that the next error concerns a known shard, and doubles
	// with each success.
	span   int
	failed map[segue.NodeID]int // shards in a row, by target
}

// advance passes the moves that a response has completed.
func (it *itinerary) advance(a *RehearseResponse) {
	done := a.Further
	if a.After == "" {
		done++
	}

	for _, m := range it.moves[:done] {
		delete(it.failed, m.To)
	}

	it.moves, it.after = it.moves[done:], a.After
	it.span = min(2*it.span, len(it.moves))
}

// follow rehearses the moves of one owner.
func (x *rehearsal) follow(ctx context.Context, moves []ownership.Move) {
	it := &itinerary{moves: moves, span: len(moves), failed: map[segue.NodeID]int{}}

	for again := false; len(it.moves) > 0 && (again || !x.over()); {
		a, err := x.ask(ctx, it.moves[:it.span], it.after)
		again = err != nil

		switch {
		case err == nil:
			it.advance(a)
		case it.span > 1:
			it.span = 1
		case peer.Permanent(err) || !x.backOff(ctx):
			x.skip(ctx, it, err)

			again = false
		}
	}
}

// skip gives up the first shard of an itinerary and, after too many failures, all others with the same target.
func (x *rehearsal) skip(ctx context.Context, it *itinerary, err error) {
	m := it.moves[0]
	it.moves, it.after = it.moves[1:], ""

	it.failed[m.To]++
	if it.failed[m.To] < maxFailedShards && ctx.Err() == nil {
		x.leave("shard %d: %v", m.Shard, err)

		return
	}

	before := len(it.moves)
	it.moves = slices.DeleteFunc(it.moves, func(other ownership.Move) bool { return other.To == m.To })
	x.leave("shard %d, and %d others that were skipped: %v", m.Shard, before-len(it.moves), err)
}

// over reports whether the time has run out for a rehearsal that only takes a sample.
func (x *rehearsal) over() bool { return !x.until.IsZero() && time.Now().After(x.until) }

// backOff pauses after a failed request, and reports whether to repeat it.
func (x *rehearsal) backOff(ctx context.Context) bool {
	x.mu.Lock()
	silent := time.Since(x.served)
	x.mu.Unlock()

	return silent < ownerWait && !x.over() && clock.Pause(ctx, shardPause)
}

// ask lets the present owner of the first shard rehearse some of the moves.
func (x *rehearsal) ask(ctx context.Context, moves []ownership.Move, after string) (*RehearseResponse, error) {
	q := &RehearseRequest{Shard: moves[0].Shard, To: moves[0].To, After: after, Time: int64(x.slice), Further: moves[1:]}
	w := route{to: q.To}

	x.svc.Cluster.Table(func(t *ownership.Table) { w.from = t.Shards[q.Shard].Owner })

	switch {
	case w.from.IsZero():
		return nil, fmt.Errorf("it has no owner: %w", segue.ErrRetry)
	case w.from == w.to:
		return nil, fmt.Errorf("it has moved to %s: %w", x.svc.Peers.NameOf(q.To), segue.ErrRefused)
	}

	a, err := x.collect(ctx, w.from, q)
	if err != nil {
		return nil, err
	}

	if a.Further < 0 || a.Further > len(q.Further) {
		return nil, fmt.Errorf("%s began %d of %d further shards: %w",
			x.svc.Peers.NameOf(w.from), a.Further, len(q.Further), segue.ErrInternal)
	}

	targets := map[segue.ShardID]segue.NodeID{}
	for _, m := range moves {
		targets[m.Shard] = m.To
	}

	x.mu.Lock()
	defer x.mu.Unlock()

	for _, process := range a.Busy {
		addr, _ := segue.ParseAddress(process) // the owner has formatted it
		w.to = targets[segue.ShardOf(addr, x.svc.Cluster.Shards())]
		x.busy[w] = append(x.busy[w], process)
	}

	return a, nil
}

// collect sends one request and counts its results, except for the postponed processes.
func (x *rehearsal) collect(ctx context.Context, owner segue.NodeID, q *RehearseRequest) (*RehearseResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, peer.Timeout)
	defer cancel()

	a, err := x.askOwner(ctx, owner, q)
	if err != nil {
		return nil, err
	}

	postponed := countByKind(a.Rehearsed.Busy)

	for i := range a.Rehearsed.Kinds {
		k := &a.Rehearsed.Kinds[i]
		k.Skipped -= min(postponed[k.Kind], k.Skipped)
	}

	if err := x.add(&a.Rehearsed, &a.Tally); err != nil {
		return nil, err
	}

	x.mu.Lock()
	defer x.mu.Unlock()

	x.served = time.Now()

	return &a.Rehearsed, nil
}

// revisit rehearses the postponed processes of a route. Those that remain at the deadline, or when
// their owner fails, count as skipped.
func (x *rehearsal) revisit(ctx context.Context, w route, busy []string, until time.Time) {
	for len(busy) > 0 && time.Now().Before(until) {
		n := min(len(busy), maxBusy)

		a, err := x.collect(ctx, w.from, &RehearseRequest{To: w.to, Busy: busy[:n]})
		if err != nil {
			break
		}

		busy = slices.Concat(busy[n:], a.Busy)
	}

	if len(busy) > 0 {
		x.mu.Lock()
		x.report.Unseen = append(x.report.Unseen, fmt.Sprintf("%s stayed busy, such as %s",
			phrase.Plural(len(busy), "process", "processes"), slices.Min(busy)))
		x.mu.Unlock()
	}

	for kind, n := range countByKind(busy) {
		skipped := kindReport{Kind: kind, Skipped: n}

		t, err := skipped.tally()
		if err == nil {
			err = x.add(&RehearseResponse{Kinds: []KindTally{t}}, &answers.Tally{})
		}

		if err != nil {
			x.leave("busy processes: %v", err)
		}
	}
}

func countByKind(processes []string) map[string]uint64 {
	counts := map[string]uint64{}

	for _, p := range processes {
		kind, _, _ := strings.Cut(p, "/")
		counts[kind]++
	}

	return counts
}
