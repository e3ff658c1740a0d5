package statescan

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// Limits of size estimation.
const (
	// OversizedBytes is the size above which a record, without containers, exceeds one frame.
	// Such a process pauses for the whole transfer.
	OversizedBytes  = wire.MaxBulkFrame
	nearlyOversized = OversizedBytes * 3 / 4 // estimates above it are measured
	sizeSamples     = 1000                   // values sampled to estimate the size of a state
	sizeSlice       = 100 * time.Microsecond // how long a scan holds the lock of a shard
	sizeBatch       = 16                     // processes between two clock readings
)

// Oversized estimates which processes of this node may be oversized. It skips those that are still encoded in a
// block, or unchanged since they were found to be small. A busy one is estimated after its turn, and omitted if
// that takes too long. For progress reports, left counts the processes that are yet to be visited.
func Oversized(ctx context.Context, h Host, left *atomic.Int64) ([]Estimate, error) {
	var found sizeScan

	counts := h.Driver().Report()
	for shard := range segue.ShardID(h.Shards()) {
		left.Add(int64(counts[shard]))
	}

	for shard := range segue.ShardID(h.Shards()) {
		before := len(found.busy)

		if counts[shard] > 0 && ctx.Err() == nil {
			found.addShard(h, shard)
		}

		left.Add(int64(len(found.busy)-before) - int64(counts[shard]))
	}

	var mu sync.Mutex // guards found.list

	eachBusy(found.busy, func(p *host.Entry) {
		defer left.Add(-1)

		var size int

		// An unreadable state has the size of its record.
		err := h.Inspect(ctx, p.Shard(), p.Addr, host.Loaded, func(p *host.Entry) { size = estimateSize(p) })
		if err == nil && size > nearlyOversized {
			mu.Lock()
			defer mu.Unlock()

			found.list = append(found.list, Estimate{size, p.Addr})
		}
	})

	return found.list, context.Cause(ctx)
}

// A sizeScan collects the processes that may be oversized.
type sizeScan struct {
	list []Estimate
	busy []*host.Entry // to be estimated between two turns
}

func (w *sizeScan) addShard(h Host, shard segue.ShardID) {
	for todo := entries(h, shard, small); len(todo) > 0; {
		runtime.Gosched() // calls may be waiting for the lock or the processor

		h.Driver().Inspect(shard, func(r *handoff.Replica) {
			rests := h.Idle(shard) // usually true; no turn can then touch a state while the lock is held

			for began := time.Now(); len(todo) > 0 && time.Since(began) < sizeSlice; {
				some := todo[:min(sizeBatch, len(todo))]
				todo = todo[len(some):]

				for _, p := range some {
					w.add(p, r, rests)
				}
			}
		})
	}
}

// add estimates a process of r, whose lock is held. If rest is set, no process of the shard is busy.
func (w *sizeScan) add(p *host.Entry, r *handoff.Replica, rest bool) {
	switch {
	case p.Dropped():
		return
	case !rest && !r.Runs(p.Addr): // it is quarantined, and may be running a turn in its own shard
		return
	case !rest && r.Works(p.Addr):
		w.busy = append(w.busy, p)

		return
	}

	switch size := estimateSize(p); {
	case size <= nearlyOversized:
		p.Checked |= small
	case !r.Runs(p.Addr):
	case p.State == nil: // the state must be decoded first
		w.busy = append(w.busy, p)
	default:
		w.list = append(w.list, Estimate{size, p.Addr})
	}
}

// estimateSize estimates the record of a process. The size of a decoded state excludes its containers.
func estimateSize(p *host.Entry) int {
	if p.State != nil {
		return wire.Weigh(p.State, sizeSamples)
	}

	if bytes, ok := p.Unopened(); ok {
		return bytes
	}

	return p.EncodedSize()
}

// An Estimate is the size of a process that may be too large to move.
type Estimate struct {
	Bytes int
	Addr  segue.Address
}
