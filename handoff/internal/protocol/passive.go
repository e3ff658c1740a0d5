package protocol

import (
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/byaddress"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// A passive process has its state and reply table only in the store. An owner or a mirror
// passivates between sessions. An owner fetches a shard whole before it opens one, unless its
// processes can move while passive. See docs/internals/passivation.md.

// prefetchHold is how long a shard stays in memory after the last call of [Prefetch].
const prefetchHold = 5 * time.Second

// passivation is what a replica knows about its passive processes.
type passivation struct {
	now       int64  // clock when processes were last passivated, minus the total time without a lease
	heldUntil int64  // no process is passivated before this time
	fetch     uint64 // the pending fetch of the whole shard, 0 for none
	bytes     int    // size of the records that the last such fetch has brought for the next session
	failed    bool   // the last such fetch failed
	messages  bool   // a passive process's stored reply table may hold the ID of a message from another process
	timed     bool   // a passive process may have a timer
	unchecked bool   // this mirror has a passive process that its release may reject

	// forgot is a process whose reply table this mirror has lost with a damaged record. The mirror then stops confirming,
	// so that a live owner replaces it. It must not end itself: if the owner has died, it has the only copy.
	forgot segue.Address
}

// A Fetch asks the store for one process or, if Process is zero, for the whole shard. Its outcome is passed to
// [Replica.Fetched] or [Replica.FetchFailed].
type Fetch struct {
	Shard   segue.ShardID
	Process segue.Address
	Turn    uint64
}

// A Candidate is a process that the protocol allows to leave memory.
type Candidate struct {
	Process  segue.Address
	Mirror   bool          // this node is its mirror
	Mirrored bool          // this node owns it and has a mirror
	Record   record.Sealed // the mirror's copy; without bytes if the host has it
	Written  int64         // time of the newest remembered request, 0 for none

	// Timed is set by the host if it will wake the passive process for a timer.
	Timed bool
	// Unchecked is set by the host if it has not decoded Record, and a conversion or an invariant may reject it.
	Unchecked bool
}

// Passivate calls release for each idle process that has no unsynced write in b. If release returns true, the host
// has dropped the state. Passivate returns how many processes left memory and how many remain.
func (r *Replica) Passivate(b *Barrier, at Moment, release func(c *Candidate) bool) (left, resident int) {
	r.passive.now = at.Now - r.outage

	unsynced := b.unsynced()
	if !r.mayPassivate(at) || b.fenced || unsynced[segue.Address{}] {
		return 0, r.Entries() - r.Passive()
	}

	r.expandAll(formPacked)

	var c Candidate

	offer := func(p *process) bool {
		if !r.dormant(p) || unsynced[p.addr] {
			return false
		}

		c = Candidate{Process: p.addr, Mirror: p.mode == Mirror, Mirrored: r.Mirrored(), Record: p.newest()}
		for i := range p.table.Entries() {
			c.Written = max(c.Written, p.table.Entries()[i].At)
		}

		if p.disk&passive == 0 && !release(&c) {
			return false
		}

		r.keepPassive(p)
		r.passive.timed = r.passive.timed || c.Timed
		r.passive.unchecked = r.passive.unchecked || (c.Mirror && c.Unchecked)
		left++

		return true
	}

	for addr, p := range r.procs {
		if offer(p) {
			r.remove(addr)
		}
	}

	var entry process

	byaddress.DeleteFunc(r.dir.compacted, func(addr segue.Address, ver uint64) bool {
		entry = process{addr: addr, mode: Local, ver: ver, exists: true, disk: onDisk}

		return offer(&entry)
	})

	if left > len(r.procs) {
		r.shrink()
		r.disk.writes = nil
		b.shrink()
	}

	return left, r.Entries() - r.Passive()
}

// shrink frees the buffers of an idle barrier, which a session can grow to one element for each process of the
// shard.
func (b *Barrier) shrink() {
	if len(b.pending)+len(b.loose)+len(b.ordered) == 0 {
		b.pending = nil
		b.last = nil
		b.loose = nil
		b.ordered = nil
	}
}

// mayPassivate reports whether processes may leave memory now. The store must have a complete copy of the shard
// that no other node writes. A mirror cannot rely on a shared store, which the owner may rewrite in a later
// schema.
func (r *Replica) mayPassivate(at Moment) bool {
	if !r.passivates() || !r.disk.complete || r.disk.loading != 0 ||
		at.Fault != "" || r.passive.fetch != 0 || at.Now < r.passive.heldUntil {
		return false
	}

	return r.role == Owner || (r.role == Mirroring && r.target.upToDate && !r.Unlogged() && !r.shared() && r.disk.peerStores)
}

func (r *Replica) passivates() bool {
	return r.cfg.Storage != nil && r.cfg.Storage.Fetch != nil && !r.cfg.Apart
}

// dormant reports whether the store, and any mirror, has all that there is to know of p.
func (r *Replica) dormant(p *process) bool {
	return !p.pinned(passivationPins) && p.disk&onDisk != 0 && r.durability(p) != Volatile && (p.disk&passive != 0 || r.confirmed(p, p.ver))
}

// keepPassive records p as passive. The caller removes its entry.
func (r *Replica) keepPassive(p *process) {
	e := passiveEntry{ver: p.ver, chained: p.disk&chained != 0, ids: p.table.HasRequestIDs() || p.disk&remembers != 0}
	if p.pinned(pinReplies|pinIDLog) || p.disk&remembers != 0 {
		e.expires = uint32(max(r.passive.now+e.retention(), 0)/int64(time.Second)) + 1
	}

	r.passive.messages = r.passive.messages || p.table.HasMessages()

	if r.dir.passive == nil {
		r.dir.passive = passiveIndex{}
	}

	r.dir.passive.Set(p.addr, e)
}

// leavePassive registers a process as passive while its shard is loaded, instead of bringing it into memory. It
// reports false if that is not allowed.
func (r *Replica) leavePassive(s *Stored, at Moment) bool {
	p := process{addr: s.Process, ver: s.Record.Ver, table: s.Table}
	if !s.Dormant || s.Outdated || s.Gap || !r.passivates() || r.durability(&p) == Volatile || r.disk.loading == 0 {
		return false
	}

	if s.Trim {
		p.disk = chained
	}

	r.passive.now = at.Now - r.outage
	r.delist(s.Process)
	r.census.Add(s.Process)
	r.keepPassive(&p)

	return true
}

// fetch asks for the state of a passive process, unless that is under way.
func (r *Replica) fetch(p *process) {
	if p.turn == 0 {
		r.begin(p, workFetch)
		r.cfg.Storage.Fetch(Fetch{Shard: r.cfg.Shard, Process: p.addr, Turn: p.turn})
	}
}

// needsCheck reports whether an exchange must fetch and activate a passive process before it accepts it. Otherwise a
// process that this release rejects would leave the only release that can run it. An updated process is
// still passive while its reply table is being read, and that table may be damaged.
func (r *Replica) needsCheck(p *process) bool {
	return (r.passive.unchecked || p.stored != nil) && p.disk&passive != 0 && p.exists && !p.nacked
}

// checking reports whether p is cut over and still waits for that check.
func (r *Replica) checking(p *process) bool { return p.mode == Exec && r.needsCheck(p) }

// refetch fetches a passive process that has a queued timer, a pending check or a record from another node. No caller
// retries in those cases, so this is also how a failed fetch is repeated.
func (r *Replica) refetch(p *process) {
	if p.disk&passive != 0 && p.mode != Delegated && p.mode != None && (len(p.queue) > 0 || p.stored != nil || r.checking(p)) {
		r.fetch(p)
	}
}

// inMemory reports whether no process is passive.
func (r *Replica) inMemory() bool {
	return !r.passivates() ||
		(r.dir.passive.Len() == 0 && !slices.ContainsFunc(r.sorted(), func(p *process) bool { return p.disk&passive != 0 }))
}

// Prefetch brings a shard into memory if session s needs that, and keeps it there while it is called
// repeatedly. It reports whether the session may open.
func (r *Replica) Prefetch(s view.Session, now int64) bool {
	if !r.passivates() {
		return true
	}

	r.passive.heldUntil = now + int64(prefetchHold)
	r.passive.timed = r.passive.timed && !r.inMemory()

	if r.sendable(s) {
		return true
	}

	switch {
	case r.passive.fetch != 0:
	case r.dir.passive.Len() > 0:
		r.turns++
		r.passive.fetch, r.passive.bytes = r.turns, 0
		r.cfg.Storage.Fetch(Fetch{Shard: r.cfg.Shard, Turn: r.turns})
	default:
		for _, p := range r.sorted() {
			if p.disk&passive != 0 {
				r.fetch(p)
			}
		}
	}

	return false
}

// Prefetched returns the size of the records that [Replica.Prefetch] has brought into memory, and whether it is still reading.
func (r *Replica) Prefetched() (bytes int, reading bool) {
	return r.passive.bytes, r.passive.fetch != 0
}

// Unreadable reports whether the last attempt to bring the shard into memory failed.
func (r *Replica) Unreadable() bool { return r.passive.failed && r.Passive() > 0 }

// Passive returns the number of passive processes, except those that have an entry in r.procs, as during a fetch.
func (r *Replica) Passive() int { return r.dir.passive.Len() }

// Entries approximates [Replica.Count] in constant time.
func (r *Replica) Entries() int { return len(r.procs) + r.dir.Len() }

// HasPassive reports whether a process of a kind is passive.
func (r *Replica) HasPassive(kind string) bool { return r.dir.passive[kind] != nil }

// Fetched reports the outcome of a [Fetch]. A whole shard may be reported in parts, the last one empty. For a
// single process, list is empty if the store does not have it.
func (r *Replica) Fetched(f Fetch, list []Stored, at Moment, out *Effects) {
	if f.Process != (segue.Address{}) {
		r.fetchedProcess(f, list, at, out)

		return
	}

	if r.passive.fetch != f.Turn {
		return
	}

	if len(list) == 0 { // the last part; processes still passive are then fetched singly, which reports any loss
		r.passive.fetch, r.passive.failed = 0, false
		r.expandAll(formPassive)
	}

	for i := range list {
		s := &list[i]
		if p := r.find(s.Process); p != nil && s.Record.Bytes != nil && p.disk&passive != 0 && p.turn == 0 && p.ver == s.Record.Ver {
			r.passive.bytes += len(s.Record.Bytes)
			r.reactivate(s, at, out)
		}
	}
}

func (r *Replica) fetchedProcess(f Fetch, list []Stored, at Moment, out *Effects) {
	p := r.end(f.Process, f.Turn, workFetch)
	found := len(list) > 0 && list[0].Record.Bytes != nil && !list[0].Gap

	switch {
	case p == nil:
	case found && (list[0].Record.Ver == p.ver || (p.stored != nil && p.table.Log() == nil)):
		r.reactivate(&list[0], at, out)
	case found: // wrong version: a later owner has written it, or this mirror's own writes are still queued
		p.refuseQueued(segue.ErrRetry, "the store has another version of "+p.addr.String(), out)
	case p.stored != nil && !r.checking(p): // missing or damaged in the store, but a record from another node can replace it
		if p.mode == Mirror && p.disk&remembers != 0 && len(list) > 0 { // a missing record may have ended with this update
			r.passive.forgot = p.addr
		}

		p.disk &^= passive | remembers
		r.persistWhole(p, p.stored, 0, at.Now)
		r.reactivate(&Stored{Process: p.addr}, at, out)
	case p.mode == Exec: // return p to the source, which reads it itself or reports its loss
		r.nack(p, "its stored record is damaged or missing", out)
	case len(list) > 0 && list[0].Gap && p.mode == Local:
		r.reportStored([]string{p.addr.String()}, out)
		r.regress(p, &list[0], at, out)
	default:
		r.losePassive(p, out)
		r.reportStored([]string{p.addr.String()}, out)

		if len(list) == 0 { // a damaged record still shows the loss after a restart, but a missing one would count as ended
			r.persistExistence(p)
		}

		r.start(p, at, out)
	}
}

// losePassive marks a passive process as lost, because the store does not have it.
func (r *Replica) losePassive(p *process, out *Effects) {
	r.setExists(p, false)
	p.lost, p.disk = true, onDisk|chained
	out.add(Effect{Kind: EffectDrop, Process: p.addr})
}

// FetchFailed reports that the store could not be read. The processes stay passive.
func (r *Replica) FetchFailed(f Fetch, why string, out *Effects) {
	if r.passive.fetch == f.Turn {
		r.passive.fetch, r.passive.failed = 0, true
	} else if p := r.end(f.Process, f.Turn, workFetch); p != nil {
		p.refuseQueued(segue.ErrStorage, frame.Clip("failed to read "+p.addr.String()+": "+why), out)
	}
}

// refuseQueued refuses the requests that wait for p. Its timers stay queued.
func (p *process) refuseQueued(why *segue.ConditionError, detail string, out *Effects) {
	p.queue = slices.DeleteFunc(p.queue, func(c *call) bool {
		c.refuse(why.Code(), detail, out)

		return len(c.waiters) > 0
	})
}

// reactivate installs the fetched state of a passive process, and runs what waited for it.
func (r *Replica) reactivate(s *Stored, at Moment, out *Effects) {
	r.start(r.install(s.incoming(fromFetch), at.Now, out), at, out)
}

// needsTable reports whether the stored reply table of a passive process may still be needed.
func (r *Replica) needsTable(addr segue.Address, e passiveEntry) bool {
	expires := int64(e.expires) * int64(time.Second)
	if e.expires == 0 || expires > r.passive.now {
		return e.expires != 0
	}

	passivated, p := e.since()+r.outage, record.ProofFor(r.outboxes(), addr)

	return r.passive.messages && (p.At <= passivated || len(p.Pending) > 0)
}
