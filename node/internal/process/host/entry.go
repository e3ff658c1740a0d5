package host

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/shard/byaddress"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// An Entry is a process as other packages see it. It may be read under the lock of its shard while no worker is
// running, encoding or decoding it, or else between two turns: see [Host.Inspect].
type Entry process

// LastingBits are the bits of [Entry].Checked, the marks of background scans, that a turn or move does not clear.
const LastingBits uint8 = 0xf0

// Kind returns nil if this release does not define the kind.
func (p *Entry) Kind() *kind.Kind { return p.kind }

// Shard returns the home shard of the process.
func (p *Entry) Shard() segue.ShardID { return p.shard }

// Dropped reports whether the host has removed the entry. The lock of its shard is held.
func (p *Entry) Dropped() bool { return p.dropped }

// Reading reports whether a query is running. The replica does not know of one that it has abandoned as stuck.
func (p *Entry) Reading() bool { return p.readers.Load() > 0 }

// Fetched reports whether the record came from the store, where the process was passive.
func (p *Entry) Fetched() bool { return p.fetched }

// Unopened reports whether a record has arrived for the process and is not parsed yet, and its size.
func (p *Entry) Unopened() (bytes int, ok bool) {
	if p.in == nil {
		return 0, false
	}

	return len(p.in.record.Bytes), true
}

// Size estimates the encoded size of the process, from up to the given number of values of its state. It reports
// false while a worker is merging chunks or deltas.
func (p *Entry) Size(samples int) (bytes int, ok bool) {
	const timerBytes = 32 // encoded size of a timer without its ID and message

	if in := p.in; in != nil {
		if !in.idle() {
			return 0, false
		}

		in.mu.Lock()
		bytes = len(in.record.Bytes) + in.bytes
		in.mu.Unlock()
	}

	bytes += p.Weigh(samples)

	p.mu.Lock()
	defer p.mu.Unlock()

	for id, t := range p.timers {
		bytes += timerBytes + len(id) + len(t.body.Name) + len(t.body.Bytes)
	}

	return bytes, true
}

// TimerNames returns the timers with only their IDs and the names of their messages.
func (p *Entry) TimerNames() (list []handoff.Timer) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for id, t := range p.timers {
		list = append(list, handoff.Timer{ID: id, Body: handoff.Body{Name: t.body.Name}})
	}

	return list
}

// Driver returns nil before [Host.Attach].
func (h *Host) Driver() *handoff.Driver { return h.driver }

// Shards returns the number of shards, after [Host.Attach].
func (h *Host) Shards() int { return len(h.procs) }

// Entry returns a process of a shard whose lock is held, or nil.
func (h *Host) Entry(shard segue.ShardID, addr segue.Address) *Entry {
	return (*Entry)(h.procs[shard][addr.Kind][addr.Key])
}

// Entries lists the processes of a shard, whose lock is held.
func (h *Host) Entries(shard segue.ShardID) []*Entry {
	list := make([]*Entry, 0, h.procs[shard].Len())
	for p := range byaddress.Values(h.procs[shard]) {
		list = append(list, (*Entry)(p))
	}

	return list
}

// Idle reports whether no worker is busy with a shard. An idle shard stays idle while the caller holds its lock.
func (h *Host) Idle(shard segue.ShardID) bool { return h.working[shard].Load() == 0 }
