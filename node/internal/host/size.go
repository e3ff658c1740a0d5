package host

import (
	"context"
	"reflect"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire"
)

// Limits of size estimation.
const (
	// OversizedBytes is the size above which a record, without containers, exceeds one frame.
	// Such a process pauses for the whole transfer.
	OversizedBytes  = wire.MaxBulkFrame
	nearlyOversized = OversizedBytes * 3 / 4 // estimates above it are measured
	sizeSamples     = 1000                   // values that tell how large a state is
	sizeSlice       = 100 * time.Microsecond // for which a scan holds the lock of a shard
	sizeBatch       = 16                     // processes between two looks at the clock
)

// Oversized estimates which processes of a shard that this node owns may be oversized. A busy one
// is estimated after its turn, and omitted if that takes too long.
func (h *Host) Oversized(ctx context.Context, shard segue.ShardID) []Estimate {
	var (
		todo  []*process
		found sizeScan
	)

	h.driver.Inspect(shard, func(r *handoff.Replica) {
		if r.View().Owner == h.driver.Self() {
			todo = slices.AppendSeq(make([]*process, 0, h.procs[shard].Len()), h.procs[shard].Values())
		}
	})

	for len(todo) > 0 {
		h.driver.Inspect(shard, func(r *handoff.Replica) {
			rests := h.working[shard].Load() == 0 // nearly always: then no state is touched while the lock is held here

			for began := time.Now(); len(todo) > 0 && time.Since(began) < sizeSlice; {
				some := todo[:min(sizeBatch, len(todo))]
				todo = todo[len(some):]

				for _, p := range some {
					found.add(p, r, rests)
				}
			}
		})
	}

	for _, addr := range found.busy {
		c, err := h.inspect(ctx, shard, addr, func(p *process, _ *handoff.Effect, c *Inspection) {
			_ = h.load(p) // an unreadable state has the size of its record
			c.size = p.estimateSize()
		})
		if err == nil && c.size.suspicious() {
			found.list = append(found.list, Estimate{c.size, addr})
		}
	}

	return found.list
}

// sizeScan is what is known of the processes of a shard after a look at them.
type sizeScan struct {
	list []Estimate
	busy []segue.Address // to be estimated between two turns
}

// add estimates a process of r, whose lock is held. With rest, none of its processes is busy.
func (w *sizeScan) add(p *process, r *handoff.Replica, rest bool) {
	switch {
	case p.dropped:
		return
	case !rest && !r.Runs(p.Addr): // it is a shard of its own, and may be at work there
		return
	case !rest && r.Works(p.Addr):
		w.busy = append(w.busy, p.Addr)

		return
	}

	switch found := p.estimateSize(); {
	case !found.suspicious() || !r.Runs(p.Addr):
	case p.State == nil: // it has to be read first
		w.busy = append(w.busy, p.Addr)
	default:
		w.list = append(w.list, Estimate{found, p.Addr})
	}
}

// A stateSize is what a look at a process tells of its record.
type stateSize struct {
	Bytes  int  // a guess, without its containers if the state was read
	Long   bool // a list or map in it may have too many entries for Segue 0.1.0
	Cyclic bool // a cycle was found in its first values
}

// suspicious reports whether the process has to be tried.
func (w stateSize) suspicious() bool { return w.Bytes > nearlyOversized || w.Long || w.Cyclic }

func (p *process) estimateSize() (w stateSize) {
	switch {
	case p.State != nil:
		w.Bytes, w.Long = wire.Weigh(p.State, sizeSamples)
		w.Cyclic = wire.Recursive(reflect.TypeOf(p.State)) && wire.ClassOf(p.checkState(sizeSamples)) == wire.Depth
	case p.in != nil:
		w.Bytes = len(p.in.record.Bytes)
	default:
		w.Bytes = p.EncodedSize()
	}

	return w
}

// An Estimate is the size of a process that may be too large to move.
type Estimate struct {
	stateSize

	Addr segue.Address
}
