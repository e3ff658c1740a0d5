package handoff

import (
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/protocol"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// Contents is what the host encodes for one process in a block, such as its state and timers. See
// [frame.Contents].
type Contents = frame.Contents

// A Packing is a block that the source encodes. See [protocol.Packing].
type Packing = protocol.Packing

// An Arrival is a block that the target converts and checks. See [protocol.Arrival].
type Arrival = protocol.Arrival

// A Packer is a [Host] that moves idle processes in blocks. Its methods are called with the shard's lock held.
// Like [Host.Do], they must not block, or call the [Driver] before they return.
type Packer interface {
	// Pack encodes processes for the target of the session in v, and then calls [Driver.Packed].
	Pack(p *Packing, v *view.View)
	// Check calls [Arrival.Check] and then [Driver.Checked]. Blocks may be checked in parallel.
	Check(a *Arrival)
	// Unpack creates a process from contents that Check has accepted. It must not retain the bytes.
	Unpack(shard segue.ShardID, process segue.Address, c Contents)
}

// EachMember visits the processes of a shard that arrived in a block and are not unpacked yet, under the shard's
// lock.
func (d *Driver) EachMember(shard segue.ShardID, visit func(addr segue.Address, bytes int, timers []Timer)) {
	d.Inspect(shard, func(r *Replica) { r.EachMember(visit) })
}

// Packed reports the outcome of [Packer.Pack].
func (d *Driver) Packed(p *Packing) {
	p.Seal()

	session, id := p.ID()

	d.with(p.Shard, func(r *Replica, at Moment, out *Effects) {
		sent := r.Packed(p, at, out)

		if x := d.session(d.slots[p.Shard], session); x != nil {
			x.packed(blockKey{p.Shard, id}, p.Cost, sent)
		}
	})
}

// Checked reports the outcome of [Packer.Check].
func (d *Driver) Checked(a *Arrival) {
	a.Seal()
	d.with(a.Shard, func(r *Replica, _ Moment, out *Effects) { r.Checked(a, out) })
}

const (
	minBlock       = 4                     // fewest processes that justify a block's extra round trip
	maxBlockBytes  = 256 << 10             // limit on the estimated size of a block
	maxMemberBytes = 32 << 10              // average record size above which processes move singly
	firstPackCost  = 10 * time.Microsecond // assumed time to encode one process, until it is measured
)

type blockKey struct {
	shard segue.ShardID
	id    uint32
}

// A blockFlight tracks a block in transit. The source sends copies of the processes, the block's members, in a
// BLOCK frame, and the target answers CHECKED. The source then cuts them over with TAKE, and the target answers
// TAKEN. Members are unavailable twice: while they are encoded, and from TAKE to TAKEN.
type blockFlight struct {
	kind    string
	members int // number of processes; after TAKE, only those that were cut over
	size    int // average bytes per member
	bytes   int // counted against the session's window, its limit on bytes in flight
	since   time.Time
	packing time.Duration
}

// blockState is what a session knows of its blocks. The session's lock guards it.
type blockState struct {
	flights map[blockKey]*blockFlight
	members int           // total number of processes in flights
	cost    time.Duration // average time to encode one process
	refused []string      // kinds that move singly, because the target rejected most of one of their blocks
}

// packSome starts a block with the first n processes of x.queue.remaining. If packs is false, it has started none and the
// processes must move singly. If packs is true and n is 0, pacing allows no block now.
func (x *session) packSome(now time.Time) (n int, packs bool) {
	if !x.queue.packable || len(x.queue.remaining) < minBlock {
		return 0, false
	}

	kind := x.queue.remaining[0].Kind

	x.mu.Lock()
	size, refused := x.pace.size, slices.Contains(x.blocks.refused, kind)
	n = min(x.pace.blockRoom(x.bytes, x.blocks.cost, now), len(x.queue.remaining))
	x.mu.Unlock()

	if size == 0 || size > maxMemberBytes || refused || x.queue.remaining[minBlock-1].Kind != kind {
		return 0, false
	}

	if n == 0 {
		return 0, true
	}

	if len(x.queue.remaining)-n < minBlock {
		n = len(x.queue.remaining)
	}

	for x.queue.remaining[n-1].Kind != kind { // a block holds one kind, and the queue is sorted by kind
		n--
	}

	x.d.with(x.queue.shard, func(r *Replica, _ Moment, out *Effects) { r.Pack(x.queue.remaining[:n], out) })

	return n, true
}

// packing counts a block as in flight and starts timing its encoding. The caller holds the shard's lock.
func (x *session) packing(p *Packing) {
	_, id := p.ID()

	x.mu.Lock()
	defer x.mu.Unlock()

	f := &blockFlight{kind: p.Kind, members: len(p.Processes), bytes: len(p.Processes) * x.pace.size, since: time.Now()}
	x.blocks.flights[blockKey{p.Shard, id}] = f
	x.blocks.members += f.members
	x.bytes += f.bytes
}

// packed updates the average encoding time per process, and forgets the block if it was not sent. The caller holds
// the shard's lock.
func (x *session) packed(key blockKey, cost time.Duration, sent bool) {
	x.mu.Lock()
	if cost > 0 {
		x.blocks.cost += (cost - x.blocks.cost) / 4
	}
	x.mu.Unlock()

	if !sent {
		x.blockEnded(key)
	}
}

// blockStep updates a block's counts and timings for a frame that was sent or received.
func (x *session) blockStep(step *Frame, now time.Time) {
	key := blockKey{step.Shard, step.Block.ID}

	x.mu.Lock()

	f := x.blocks.flights[key]
	if f == nil {
		x.mu.Unlock()

		return
	}

	members := f.members

	switch step.Kind { //nolint:exhaustive // other frames have no block
	case FrameBlock:
		members, f.packing = len(step.Block.Keys), now.Sub(f.since)
		x.bytes += len(step.Record.Bytes) - f.bytes
		f.bytes, f.size = len(step.Record.Bytes), len(step.Record.Bytes)/members
	case FrameChecked:
		x.arrived = now
		if len(step.Block.Except) > f.members/2 && !slices.Contains(x.blocks.refused, f.kind) {
			x.blocks.refused = append(x.blocks.refused, f.kind)
		}
	case FrameTake:
		members, f.since = f.members-len(step.Block.Except), now
	}

	x.blocks.members += members - f.members
	f.members = members
	x.mu.Unlock()

	if step.Kind == FrameTaken {
		x.blockActive(key, f, now)
	}
}

// blockActive records the pause of a block's members, which the target has confirmed, and forgets the block.
func (x *session) blockActive(key blockKey, f *blockFlight, now time.Time) {
	cutover := now.Sub(f.since)

	if f.members > 0 {
		x.mu.Lock()
		x.pace.took(cutover, f.size, f.members, now)
		x.mu.Unlock()
	}

	x.record(f.members, f.size, f.packing+cutover, now)
	x.blockEnded(key)
}

// blockEnded frees a block's part of the window.
func (x *session) blockEnded(key blockKey) {
	x.mu.Lock()
	defer x.mu.Unlock()

	x.dropBlock(key)
	x.notify()
}

// dropBlock is blockEnded for a session that is locked.
func (x *session) dropBlock(key blockKey) {
	if f := x.blocks.flights[key]; f != nil {
		x.blocks.members -= f.members
		x.bytes -= f.bytes
		delete(x.blocks.flights, key)
	}
}
