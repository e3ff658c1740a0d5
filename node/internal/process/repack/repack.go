// Package repack returns the states of idle processes to their encoded form, in which the garbage
// collector has nothing to mark and a move nothing to encode. It also asks the memory governor
// before a turn decodes a state. See docs/internals/blocks.md.
package repack

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/memlimit"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// With [Packer].Eager, a process is packed when it has had no turn for a whole period.
const (
	// FirstPeriod applies until a process is first packed on a node. It is short, so that creating or loading many
	// processes at once does not fill the heap.
	FirstPeriod = time.Second
	// Period applies afterwards. It bounds how often a state is encoded and decoded.
	Period = time.Minute
)

const (
	workSlice = 500 * time.Microsecond // the packer alternates between working and resting for this long
	// With more candidates than this, the packer does not rest, and new processes are packed right after their
	// first turn. Leaving their states for the garbage collector to mark would cost more.
	maxBacklog = 10_000
)

// This package's flags in [host.Entry].Checked. They are among [host.LastingBits], so turns do not clear them.
const (
	queued  uint8 = 0x10 << iota // the process awaits a visit
	used                         // a turn has begun since it was queued
	visited                      // it has been found idle before, so Period applies
	recent                       // the process has had a turn under memory pressure since the last sweep
)

// examined marks a state that a sweep need not visit, because it is packed or cannot be. Any work on the process clears it.
const examined uint8 = 0x08

// Host is what a [Packer] needs of a [host.Host].
type Host interface {
	Driver() *handoff.Driver
	Entry(shard segue.ShardID, addr segue.Address) *host.Entry
	Entries(shard segue.ShardID) []*host.Entry
	Shards() int
	Idle(shard segue.ShardID) bool
}

// A Packer packs the idle processes of a host under memory pressure.
type Packer struct {
	Host    Host
	Memory  *memlimit.Governor
	Eager   bool            // also pack without pressure, at a cost proportional to the number of processes that have had turns
	Started <-chan struct{} // closed when the host has its driver
	Packed  atomic.Uint64   // number of times that a state was packed

	first, later queue
}

// A candidate is a queued process. It does not point to the [host.Entry], which would keep a dropped state in
// memory.
type candidate struct {
	addr  segue.Address
	shard segue.ShardID
}

type queue struct {
	mu      sync.Mutex
	list    []candidate
	flooded atomic.Bool // the list exceeds maxBacklog, or did when it was last taken
}

func (q *queue) add(p *host.Entry) {
	q.mu.Lock()
	defer q.mu.Unlock()

	q.list = append(q.list, candidate{p.Addr, p.Shard()})
	if len(q.list) > maxBacklog {
		q.flooded.Store(true)
	}
}

func (q *queue) take() []candidate {
	q.mu.Lock()
	defer q.mu.Unlock()

	list := q.list
	q.list = nil
	q.flooded.Store(len(list) > maxBacklog)

	return list
}

// Observer returns the functions that follow turns.
func (x *Packer) Observer() host.Observer {
	if !x.Eager {
		return host.Observer{Finished: x.finished}
	}

	return host.Observer{Starting: x.starting, Ended: x.ended, Finished: x.finished}
}

// packs reports whether the states of a kind, which may be nil, can be packed between two turns.
func packs(k *kind.Kind, m image.Motive) bool {
	return k != nil && k.Unloads(m) && k.Activate == nil && !k.KeepDecoded
}

var censuses = sync.Pool{New: func() any { return new(wire.Census) }}

// ended packs a process right after its first turn, if new processes appear faster than the packer's goroutine can
// visit them, as in a bulk import.
func (x *Packer) ended(shard segue.ShardID, addr segue.Address, _ *kind.Handler, _ time.Duration, _ bool) {
	if !x.first.flooded.Load() {
		return
	}

	x.Host.Driver().InspectAt(shard, addr, func(r *handoff.Replica) {
		if p := x.Host.Entry(shard, addr); p != nil && p.Checked&host.LastingBits == queued && !r.Works(addr) {
			x.pack(r, p)
		}
	})
}

func (x *Packer) starting(p *host.Entry) {
	if !packs(p.Kind(), image.Idleness) {
		return
	}

	switch {
	case p.Checked&queued == 0:
		x.enqueue(p)
	case p.Checked&used == 0: // most turns only read the flags
		p.Checked |= used
	}
}

func (x *Packer) enqueue(p *host.Entry) {
	p.Checked = (p.Checked | queued) &^ used

	if p.Checked&visited != 0 {
		x.later.add(p)
	} else {
		x.first.add(p)
	}
}

// Run packs processes until ctx ends.
func (x *Packer) Run(ctx context.Context) error {
	var wg sync.WaitGroup

	if x.Eager {
		wg.Go(func() { x.serve(ctx, &x.first, FirstPeriod) })
		wg.Go(func() { x.serve(ctx, &x.later, Period) })
	}

	x.relieve(ctx)
	wg.Wait()

	return nil
}

// serve visits each candidate of a queue, at least one period after it was added.
func (x *Packer) serve(ctx context.Context, q *queue, period time.Duration) {
	var waited []candidate

	for {
		next, taken := q.take(), time.Now()
		if len(waited) > 0 && !x.visitAll(ctx, waited) {
			return
		}

		waited = next

		if !clock.Pause(ctx, period-time.Since(taken)) {
			return
		}
	}
}

// visitAll reports false if ctx has ended.
func (x *Packer) visitAll(ctx context.Context, list []candidate) bool {
	began := time.Now()

	for i, c := range list {
		x.Host.Driver().InspectAt(c.shard, c.addr, func(r *handoff.Replica) { x.visit(r, c) })

		switch {
		case time.Since(began) < workSlice:
			continue
		case len(list)-i > maxBacklog && ctx.Err() == nil:
			runtime.Gosched()
		case !clock.Pause(ctx, workSlice):
			return false
		}

		began = time.Now()
	}

	return true
}

// visit packs a process or queues it again. Its shard is locked, so no work can be started.
func (x *Packer) visit(r *handoff.Replica, c candidate) {
	switch p := x.Host.Entry(c.shard, c.addr); {
	case p == nil || p.Checked&queued == 0: // the entry was dropped or replaced
	case p.Checked&used != 0 || p.Reading() || r.Works(c.addr):
		x.enqueue(p)
	default:
		x.pack(r, p)
	}
}

// pack encodes the state of an idle process, whose shard is locked.
func (x *Packer) pack(r *handoff.Replica, p *host.Entry) {
	p.Checked = (p.Checked | visited) &^ queued

	if r.Runs(p.Addr) { // otherwise this node holds only a copy, into which a worker may be merging an update
		x.unload(p, image.Idleness)
	}
}

// unload packs a state that no worker is using, and reports whether it did.
func (x *Packer) unload(p *host.Entry, m image.Motive) bool {
	census := censuses.Get().(*wire.Census)
	defer censuses.Put(census)

	if _, unopened := p.Unopened(); unopened || !p.Unload(census, m) {
		return false
	}

	x.Packed.Add(1)

	return true
}
