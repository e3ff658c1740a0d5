package handoff

import (
	"slices"
	"time"

	"github.com/segue-cluster/segue"
)

const (
	maxCopies = 4 // large processes of one session that are copied at the same time
	maxChunks = 4 // chunks of one process in flight; its cutover queues behind them
)

// precopy tracks a large process that a session sends in chunks. The host takes the next chunk once the previous
// one is queued on the stream and the target has applied enough of the earlier ones.
type precopy struct {
	addr  segue.Address
	shard segue.ShardID
	busy  bool // the host is collecting or encoding a chunk
	few   bool // so few entries remain that the next freeze may end in the cutover
	sent  int  // chunks in flight

	rule   Rule          // the pacing rule that delays its turns, or ""
	landed chan struct{} // closed when sent reaches 0; nil without a waiter
}

// Pieces sends the chunks that the host took from a large process during a freeze, and takes ownership of them.
// The process is frozen again for each further set of chunks. The host sets few if so few entries remain that the
// next freeze may end in the cutover.
func (d *Driver) Pieces(shard segue.ShardID, addr segue.Address, s segue.SessionID, chunks [][]byte, few bool) {
	d.at(shard, addr, func(r *Replica, _ Moment, out *Effects) {
		for _, p := range chunks {
			r.Piece(addr, s, Sealed{Bytes: p}, !few, out)
		}
	})
}

// Unfit reports that a chunk of a process cannot be encoded, and why.
func (d *Driver) Unfit(shard segue.ShardID, addr segue.Address, s segue.SessionID, failed string) {
	d.at(shard, addr, func(r *Replica, _ Moment, out *Effects) {
		if r.Session().ID == s && r.Role() == Flipping {
			r.Unmovable(addr, failed, out)
		}
	})
}

// Taken reports that the host has applied a received chunk ([EffectPiece]), or why that failed.
func (d *Driver) Taken(shard segue.ShardID, addr segue.Address, failed string) {
	d.at(shard, addr, func(r *Replica, _ Moment, out *Effects) { r.Taken(addr, failed, out) })
}

// chunks notes that a process is sent in chunks, and that the host is already encoding the first one. The caller
// holds the shard's lock.
func (x *session) chunks(shard segue.ShardID, addr segue.Address) {
	x.mu.Lock()
	defer x.mu.Unlock()

	delete(x.started, addr) // the process keeps serving during the copy, so stop timing its cutover

	if x.copyOf(addr) < 0 {
		x.copies = append(x.copies, &precopy{addr: addr, shard: shard, busy: true})
	}

	x.notify()
}

func (x *session) copyOf(addr segue.Address) int {
	return slices.IndexFunc(x.copies, func(c *precopy) bool { return c.addr == addr })
}

// sent notes that a chunk is in flight. The caller holds the shard's lock.
func (x *session) sent(f *Frame) {
	x.onCopy(f.Process, func(c *precopy) {
		c.busy = false
		c.few = !f.More
		c.sent = c.sent + 1
	})
}

// credit notes that the target has applied a chunk.
func (x *session) credit(addr segue.Address) {
	x.onCopy(addr, func(c *precopy) {
		x.arrived = time.Now()

		c.sent--
		if c.sent == 0 {
			c.land()
		}
	})
}

func (c *precopy) land() {
	if c.landed != nil {
		close(c.landed)
		c.landed = nil
	}
}

// Landed waits, up to a time limit, until the target has applied all sent chunks of a frozen
// process; r is the pacing rule that requires the wait. It reports whether the session is
// still moving the process.
func (d *Driver) Landed(shard segue.ShardID, addr segue.Address, s segue.SessionID, most time.Duration, r Rule) bool {
	slot := d.slots[shard]

	mu := slot.lock()
	if apart := slot.apart[addr]; apart != nil {
		slot = apart
	}

	x := d.session(slot, s)
	moves := slot.replica.Role() == Flipping && slot.replica.Session().ID == s
	mu.Unlock()

	if x == nil || !moves {
		return false
	}

	landed := x.landing(addr, r)
	if landed == nil {
		return true
	}

	late := time.NewTimer(most)
	defer late.Stop()

	select {
	case <-landed:
	case <-late.C:
	}

	return true
}

// landing returns a channel that is closed once no chunk of a process is in flight, or nil if none is now. It
// counts the rule once for each process.
func (x *session) landing(addr segue.Address, r Rule) <-chan struct{} {
	x.mu.Lock()
	defer x.mu.Unlock()

	i := x.copyOf(addr)
	if i < 0 {
		return nil
	}

	c := x.copies[i]
	if c.rule != r {
		c.rule = r
		x.fired(r)
	}

	if c.sent > 0 && c.landed == nil {
		c.landed = make(chan struct{})
	}

	return c.landed
}

func (x *session) onCopy(addr segue.Address, news func(c *precopy)) {
	x.mu.Lock()
	defer x.mu.Unlock()

	if i := x.copyOf(addr); i >= 0 {
		news(x.copies[i])
		x.notify()
	}
}

// copied forgets the copy of a process that has been cut over or will not be. The caller holds x.mu.
func (x *session) copied(addr segue.Address) {
	if i := x.copyOf(addr); i >= 0 {
		x.copies[i].land()
		x.copies = slices.Delete(x.copies, i, i+1)
	}
}

// copySome asks the host for the next chunks. Only a few processes are copied at a time, so that each finishes
// soon.
func (x *session) copySome() {
	var next []*precopy

	x.mu.Lock()

	for _, c := range x.copies[:min(len(x.copies), maxCopies)] {
		if !c.busy && (c.sent == 0 || (!c.few && c.sent < maxChunks)) {
			c.busy = true
			next = append(next, c)
		}
	}

	x.mu.Unlock()

	for _, c := range next {
		x.d.at(c.shard, c.addr, func(r *Replica, at Moment, out *Effects) { r.FlipAt(c.addr, at, out) })
	}
}
