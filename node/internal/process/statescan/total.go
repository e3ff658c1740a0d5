package statescan

import (
	"context"
	"sync/atomic"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// A Total estimates the encoded size of all processes in this node's memory, including those that it mirrors.
type Total struct {
	Host Host

	shards []shardSize
}

// A shardSize is the latest estimate of a shard.
type shardSize struct {
	replica, versions uint64 // see [handoff.Replica.Footprint]
	states            uint64
	complete          bool // every process was measured
}

// Measure returns the estimate in bytes. It visits the states only of shards that have changed since the last call,
// at the pace of [Sizes]. Calls must not overlap.
func (t *Total) Measure(ctx context.Context) (bytes uint64) {
	if t.shards == nil {
		t.shards = make([]shardSize, t.Host.Shards())
	}

	rest := pacer(ctx)

	for i := range t.shards {
		shard, last := segue.ShardID(i), &t.shards[i]
		now := *last

		t.Host.Driver().Inspect(shard, func(r *handoff.Replica) { now.replica, now.versions = r.Footprint() })

		if rest() && (now != *last || (!last.complete && last.replica > 0)) {
			now.states, now.complete = t.weighShard(ctx, shard, rest)
			if !now.complete { // the process that was missed may be the largest
				now.states = max(now.states, last.states)
			}

			*last = now
		}

		bytes += last.replica + last.states
	}

	return bytes
}

// weighShard estimates what the host has of a shard, and reports whether it could measure every process.
func (t *Total) weighShard(ctx context.Context, shard segue.ShardID, rest func() bool) (bytes uint64, complete bool) {
	var (
		sum    atomic.Uint64
		missed atomic.Bool
		busy   []*host.Entry
	)

	add := func(p *host.Entry) {
		if size, ok := p.Size(weighSamples); ok {
			sum.Add(uint64(size))
		} else {
			missed.Store(true)
		}
	}

	for _, p := range entries(t.Host, shard, 0) {
		t.Host.Driver().InspectAt(shard, p.Addr, func(r *handoff.Replica) {
			switch {
			case p.Dropped():
			case r.Runs(p.Addr) && (r.Works(p.Addr) || p.Chunked()): // another goroutine may be using the state
				busy = append(busy, p)
			case r.Works(p.Addr):
				missed.Store(true)
			default:
				add(p)
			}
		})

		if !rest() {
			return sum.Load(), false
		}
	}

	eachBusy(busy, func(p *host.Entry) {
		if t.Host.Inspect(ctx, shard, p.Addr, host.AsIs, add) != nil {
			missed.Store(true)
		}
	})

	return sum.Load(), !missed.Load()
}
