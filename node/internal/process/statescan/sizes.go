package statescan

import (
	"context"
	"math/rand/v2"
	"runtime"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// Pacing of [Sizes].
const (
	weighSlice   = time.Millisecond // work between rests
	weighRest    = 199              // rest per unit of work on one processor: 0.5% of the node's CPU time
	weighSamples = 200              // values sampled to estimate the size of a state
)

// Sizes estimates the encoded states of the processes that run here and are in memory, until ctx ends.
// It calls found concurrently, and with 0 bytes for a process without a state to read.
func Sizes(ctx context.Context, h Host, found func(addr segue.Address, bytes int)) {
	eachBusy(weighIdle(ctx, h, found), func(p *host.Entry) {
		var bytes int

		err := h.Inspect(ctx, p.Shard(), p.Addr, host.AsIs, func(p *host.Entry) { bytes = weigh(p) })
		if err == nil {
			found(p.Addr, bytes)
		}
	})
}

// pacer returns a function to call between steps of a scan. That function pauses to limit the scan's CPU use, and reports
// whether to continue.
func pacer(ctx context.Context) func() bool {
	began := time.Now()

	return func() bool {
		if worked := time.Since(began); worked >= weighSlice {
			// Count at most twice weighSlice as work. Any more was spent waiting for a lock or a processor.
			clock.Pause(ctx, min(worked, 2*weighSlice)*weighRest/time.Duration(runtime.GOMAXPROCS(0)))

			began = time.Now()
		}

		return ctx.Err() == nil
	}
}

// weighIdle measures the idle processes, and returns those that must be measured between two turns.
func weighIdle(ctx context.Context, h Host, found func(segue.Address, int)) (busy []*host.Entry) {
	rest := pacer(ctx)

	for _, shard := range rand.Perm(h.Shards()) { // random order, so that scans that are cut short cover different shards
		h.Driver().EachMember(segue.ShardID(shard), func(addr segue.Address, bytes int, _ []handoff.Timer) { found(addr, bytes) })

		if !rest() {
			return nil
		}

		for _, p := range entries(h, segue.ShardID(shard), 0) {
			h.Driver().InspectAt(p.Shard(), p.Addr, func(r *handoff.Replica) {
				switch {
				case p.Dropped() || !r.Runs(p.Addr):
				case r.Works(p.Addr) || p.Chunked(): // another goroutine may be using the state
					busy = append(busy, p)
				default:
					found(p.Addr, weigh(p))
				}
			})

			if !rest() {
				return nil
			}
		}
	}

	return busy
}

// weigh estimates the encoded size of the state, 0 if there is none to read.
func weigh(p *host.Entry) int {
	switch {
	case p.Assembling(): // a worker may be using the state
		return 0
	case p.State != nil:
		return wire.WeighAll(p.State, weighSamples)
	}

	return estimateSize(p)
}
