package bench

import (
	"context"
	"fmt"
	"runtime"

	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node"
)

// idleProcesses measures the memory of processes that were called once.
func (b *bench) idleProcesses(ctx context.Context, c *nodes) error {
	b.note("  %d idle processes", b.Processes)

	m, err := c.start(ctx, oldRelease, 1)
	if err != nil {
		return err
	}

	// Create an extra process first, so that one-time allocations are not counted.
	if _, err := node.Call[total](ctx, m.Node, addressOf(b.Processes), add{}); err != nil {
		return err
	}

	heap, goroutines := heapInUse(), runtime.NumGoroutine()

	if err := c.fill(ctx, b.Processes, b.Size); err != nil {
		return err
	}

	n := uint64(b.Processes)
	each := (heapInUse() - heap) / float64(b.Processes)
	state := b.stateInMemory()
	const of = "processes called once, each with one cached reply"

	b.report.add("idle.process.state", bytesEach, state, n, "states alone, in memory")
	b.report.add("idle.process.heap", bytesEach, each, n, of)
	b.report.add("idle.process.over_state", bytesEach, each-state, n, of)
	b.report.add("idle.process.goroutines", number, float64(runtime.NumGoroutine()-goroutines), n, of+", in total")

	if b.Rest == 0 {
		return nil
	}

	b.note("  idling for %v", b.Rest)

	if !clock.Pause(ctx, b.Rest) {
		return context.Cause(ctx)
	}

	each = (heapInUse() - heap) / float64(b.Processes)
	b.report.add("idle.process.at_rest.over_state", bytesEach, each-state, n, fmt.Sprintf("processes called once, %v earlier", b.Rest))

	return nil
}

// stateInMemory returns the heap bytes of one bare state, without a process around it.
func (b *bench) stateInMemory() float64 {
	records := make([]*record, b.Processes)
	heap := heapInUse()

	for i := range records {
		r := newRecord(int64(i), b.Size)
		records[i] = &r
	}

	each := (heapInUse() - heap) / float64(b.Processes)

	runtime.KeepAlive(records)

	return each
}

// heapInUse returns the bytes in use after a collection.
func heapInUse() float64 {
	var m runtime.MemStats

	runtime.GC()
	runtime.GC() // objects in a sync.Pool survive one collection
	runtime.ReadMemStats(&m)

	return float64(m.HeapAlloc)
}
