package host

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// minTimerDistance is how far off the next timer of a process must be for the process to be passivated.
const minTimerDistance = time.Second

// baseHold is how long a mirror keeps a record in memory as the base of the next patch. The owner uses a base for
// one PatchWindow. The rest allows for delivery: the owner drops a mirror before it lags that far.
const baseHold = 2 * handoff.PatchWindow

// idleUnit is the resolution of idle times.
const idleUnit = 100 * time.Millisecond

// Tick advances the coarse clock by which turns mark their process as used, so that they need
// not read the real one. Until the first call nothing is marked.
func (h *Host) Tick() {
	h.tick.Store(uint32(h.now()/int64(idleUnit)) | 1)
}

// touch marks p as used, unless the turn is for the node itself, such as a rehearsal or a backup.
func (h *Host) touch(p *process, e *handoff.Effect) {
	if now := h.tick.Load(); now != 0 && p.kind != nil && (numbered(e) || p.kind.Handlers[e.Request.Body.Name] != nil) {
		p.used = now
	}
}

// Passivate drops the state of the stored processes that have not been used for the given time.
// The results count the processes that left memory and that remain. See [handoff.Driver.Passivate].
func (h *Host) Passivate(idle time.Duration, urgent bool) (left, resident int) {
	for i := range h.procs {
		shard := segue.ShardID(i)

		l, r := h.driver.Passivate(shard, urgent, func(c *handoff.Candidate) bool { return h.passivate(shard, c, idle) })
		left, resident = left+l, resident+r
		if l > r {
			h.driver.Inspect(shard, func(*handoff.Replica) {
				for name, keys := range h.procs[shard] {
					h.procs[shard][name] = maps.Collect(maps.All(keys)) // a map keeps the memory of deleted entries
				}
			})
		}
	}

	return left, resident
}

// passivate drops a process if it is idle and needs nothing in memory. Its shard is locked.
func (h *Host) passivate(shard segue.ShardID, c *handoff.Candidate, idle time.Duration) bool {
	k := h.kinds[c.Process.Kind]
	p, _ := h.procs[shard].Get(c.Process)

	switch {
	case k == nil || k.HasResidents() || (k.Layout != nil && (c.Mirror || c.Mirrored)): // a mirror merges deltas into a state in memory
		return false
	case c.Record.Patched && h.now()-c.Record.At < int64(baseHold):
		return false
	case c.Record.Bytes != nil:
		leaves := p == nil && (c.Written == 0 || h.now()-c.Written >= int64(idle)) && h.Dormant(c.Process, c.Record)
		c.Unchecked = leaves && h.mayReject(k, c.Record)

		return leaves
	case p == nil || (p.used != 0 && time.Duration(h.tick.Load()-p.used)*idleUnit < idle) || !p.quiet():
		return false
	}

	due, armed := p.nextTimer()
	if armed && (c.Mirror || due < h.now()+int64(minTimerDistance)) {
		return false
	}

	e := &handoff.Effect{Shard: shard, Process: c.Process}
	h.drop(e)

	if armed { // keep an empty entry, whose alarm wakes the process
		c.Timed = true
		p = h.proc(e)
		p.void.Store(&void{alarm: &timer{p: p, id: arrivalTimer, due: due, index: -1}})
		h.timers.arm(p.absent().alarm)
	}

	return true
}

// mayReject reports whether decoding a record runs a conversion, an invariant or a custom decoder.
func (h *Host) mayReject(k *kind.Kind, s handoff.Sealed) bool {
	r, err := s.Record(h.now())

	return err != nil || schema.Version(r.Schema) != k.State.Head() || schema.Validates(k.State.Schema)
}

// quiet reports whether p is live, staged, ended with a shelf or not yet decoded, and needs no action of the node.
func (p *process) quiet() bool {
	if p.parked || p.in != nil || p.Assembling() {
		return false
	}

	if p.Is(image.Staged) {
		return len(p.Outbox())+len(p.DeadLetters()) == 0
	}

	if !p.Is(image.Live) && (!p.Is(image.Ended) || !p.HasShelf()) {
		return p.fetched && p.Is(image.Parked) // it was fetched from the store and has not been decoded since
	}

	for name := range p.Notes() {
		if !strings.HasPrefix(name, extPeriod) && !strings.HasPrefix(name, extRetry) && name != handoff.ExtShelf {
			return false
		}
	}

	return len(p.Outbox()) == 0
}

func (p *process) nextTimer() (due int64, armed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	due = math.MaxInt64
	for _, t := range p.timers {
		due = min(due, t.due)
	}

	return due, len(p.timers) > 0
}

// Dormant reports whether a process can be passive without having been decoded: this release knows its schema, and
// its record has no timers, messages or extension entries. A staged process may have extension entries.
func (h *Host) Dormant(addr segue.Address, s handoff.Sealed) bool {
	r, err := s.Record(h.now())
	k := h.kinds[r.Kind]

	if err != nil || k == nil || k.HasResidents() || len(r.Timers)+len(r.Outbox) > 0 {
		return false
	}

	if len(r.Ext[handoff.ExtStaged]) > 0 {
		h.observers.staged(addr, true) // Host.adopt, which normally reports this, does not run for it

		return len(r.Ext[handoff.ExtDeadLetters]) == 0
	}

	return r.Codec == handoff.CodecMsgpack && len(r.Ext) == 0 && k.State.Check(schema.Version(r.Schema), r.Fingerprint) == nil
}

// wake gives a passive process its stored record. Its shard is locked.
func (h *Host) wake(e *handoff.Effect) {
	var alarm *timer
	if before, _ := h.procs[e.Shard].Get(e.Process); before != nil {
		alarm = before.absent().alarm
	}

	p := h.renew(e)
	p.used, p.fetched = 0, true

	r, err := e.Record.Record(h.now())
	if err != nil {
		p.in = &inbound{record: handoff.Sealed{Bytes: e.Record.Bytes}} // its next turn reports the error

		return
	}

	// The stored remaining times date from the last turn. Correct them by the alarm, kept for the earliest timer.
	if alarm != nil && len(r.Timers) > 0 {
		first := slices.MinFunc(r.Timers, func(a, b handoff.Timer) int { return cmp.Compare(a.Remaining, b.Remaining) })
		elapsed := first.Remaining - (alarm.due - h.now())

		for i := range r.Timers {
			r.Timers[i].Remaining -= elapsed
		}
	}

	h.adopt(p, &r)
}

// mirrorsPassive reports whether a passive process is of a kind that asks for a mirror.
func (h *Host) mirrorsPassive(r *handoff.Replica) bool {
	for name, k := range h.kinds {
		if k.Mirrors > 0 && r.HasPassive(name) {
			return true
		}
	}

	return false
}

// Passivates reports whether the processes of a kind can leave this node's memory.
func (h *Host) Passivates(kindName string) bool {
	k := h.kinds[kindName]

	return k != nil && h.Durable[kindName] && !k.HasResidents() && (k.Layout == nil || k.Mirrors == 0)
}
