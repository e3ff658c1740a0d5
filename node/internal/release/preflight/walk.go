package preflight

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/release/answers"
)

const (
	// The time between two attempts at a shard whose owner does not answer or changes.
	shardPause = 250 * time.Millisecond
	// How long a rehearsal goes on without an answer from any owner, so that it outlasts their restarts. If it had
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
	eachRoute(x.svc.routes(moves), func(_ route, moves []ownership.Move) { x.follow(ctx, moves) })

	until := time.Now().Add(busyTime)
	if !x.until.IsZero() { // a time-limited sample does not wait for busy processes
		until = time.Now()
	}

	eachRoute(x.busy, func(w route, busy []string) { x.revisit(ctx, w, busy, until) })
}

// eachRoute visits the routes of one owner in turn, and those of different owners concurrently.
func eachRoute[T any](routes map[route]T, visit func(route, T)) {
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

// follow rehearses the moves of one route, until too many of them fail.
func (x *rehearsal) follow(ctx context.Context, moves []ownership.Move) {
	failed := 0

	for i, m := range moves {
		if x.over() {
			return
		}

		err := x.shard(ctx, m)
		if err == nil {
			failed = 0

			continue
		}

		failed++
		if failed == maxFailedShards || ctx.Err() != nil {
			x.leave("shard %d, and %d others that were skipped: %v", m.Shard, len(moves)-i-1, err)

			return
		}

		x.leave("shard %d: %v", m.Shard, err)
	}
}

// over reports whether the time has run out for a rehearsal that only takes a sample.
func (x *rehearsal) over() bool { return !x.until.IsZero() && time.Now().After(x.until) }

// shard rehearses one shard with the node that it would go to.
func (x *rehearsal) shard(ctx context.Context, m ownership.Move) error {
	q := &RehearseRequest{Shard: m.Shard, To: m.To, Time: int64(x.slice)}

	for {
		a, err := x.ask(ctx, q)

		switch {
		case err == nil && (a.After == "" || x.over()):
			return nil
		case err == nil:
			q.After = a.After
		case peer.Permanent(err) || !x.backOff(ctx):
			return err
		}
	}
}

// backOff pauses after a failed request, and reports whether to repeat it.
func (x *rehearsal) backOff(ctx context.Context) bool {
	x.mu.Lock()
	silent := time.Since(x.served)
	x.mu.Unlock()

	return silent < ownerWait && !x.over() && clock.Pause(ctx, shardPause)
}

// recount counts the processes, and waits for owners that are restarting.
func (x *rehearsal) recount(ctx context.Context) (census, error) {
	for {
		counts, err := x.svc.countAll(ctx)
		if err == nil || peer.Permanent(err) || !x.backOff(ctx) {
			return counts, err
		}
	}
}

// ask lets the present owner of a shard rehearse some of it.
func (x *rehearsal) ask(ctx context.Context, q *RehearseRequest) (*RehearseResponse, error) {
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

	x.mu.Lock()
	defer x.mu.Unlock()

	x.busy[w] = append(x.busy[w], a.Busy...)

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

	for kind, n := range countByKind(busy) {
		skipped := kindReport{KindTally: KindTally{Kind: kind, Skipped: n}}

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
