package repack

import (
	"context"
	"runtime"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/memlimit"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

const (
	pressureTick = 250 * time.Millisecond
	// While the pressure does not rise, the next sweep waits restFactor times as long as the last one took, within these bounds.
	// Sweeps are spaced out because each makes the busy processes decode their states again.
	restFactor = 20
	minRest    = 2 * time.Second
	maxRest    = 30 * time.Second

	// The next sweep starts early if usage rises this far above its minimum since the last one.
	rise memlimit.Level = 5
)

// relieve packs the states of all shards in repeated sweeps while the node is under memory pressure, until ctx ends.
func (x *Packer) relieve(ctx context.Context) {
	select {
	case <-x.Started:
	case <-ctx.Done():
		return
	}

	var (
		next   time.Time
		lowest memlimit.Level
	)

	for clock.Pause(ctx, pressureTick) {
		level, began := x.Memory.Level(), time.Now()
		lowest = min(lowest, level)

		if level < memlimit.Reclaiming || (began.Before(next) && level < lowest+rise) {
			continue
		}

		for shard := range segue.ShardID(x.Host.Shards()) {
			x.sweep(ctx, shard)
		}

		lowest = level
		next = time.Now().Add(min(max(restFactor*time.Since(began), minRest), maxRest))
	}
}

// sweep packs the states of a shard that no worker is using.
func (x *Packer) sweep(ctx context.Context, shard segue.ShardID) {
	var todo []*host.Entry

	x.Host.Driver().Inspect(shard, func(*handoff.Replica) {
		todo = slices.DeleteFunc(x.Host.Entries(shard), func(p *host.Entry) bool {
			p.Checked &^= recent

			return p.Checked&examined != 0 || !packs(p.Kind(), image.Pressure)
		})
	})

	for len(todo) > 0 && ctx.Err() == nil {
		runtime.Gosched() // calls may be waiting for the lock or the processor

		x.Host.Driver().Inspect(shard, func(r *handoff.Replica) {
			for began := time.Now(); len(todo) > 0 && time.Since(began) < workSlice; todo = todo[1:] {
				x.reclaim(r, todo[0])
			}
		})
	}
}

// finished packs a state right after its turn under high memory pressure, because sweeps cannot keep up with a client that
// calls every process. A process that has a second turn before the next sweep stays decoded, unless memory is nearly full.
func (x *Packer) finished(p *host.Entry) {
	level := x.Memory.Level()
	if level < memlimit.Urgent || !packs(p.Kind(), image.Pressure) {
		return
	}

	x.Host.Driver().InspectAt(p.Shard(), p.Addr, func(r *handoff.Replica) {
		if p.Checked&recent == 0 || level >= memlimit.Crowded {
			p.Checked |= recent
			x.reclaim(r, p)
		}
	})
}

// reclaim packs a state unless a worker may be using it. The caller holds the lock of its shard.
func (x *Packer) reclaim(r *handoff.Replica, p *host.Entry) {
	if p.Dropped() || p.Reading() || r.Works(p.Addr) || (!r.Runs(p.Addr) && !x.Host.Idle(p.Shard())) {
		return
	}

	p.Checked |= examined

	if state := p.State; x.unload(p, image.Pressure) {
		x.Memory.Charge(p.EncodedSize() - footprint(state))
	}
}
