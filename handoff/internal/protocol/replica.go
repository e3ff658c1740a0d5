package protocol

import (
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/shard/disposal"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// ReplicaConfig configures a [Replica].
type ReplicaConfig struct {
	Shard segue.ShardID
	Self  view.Peer

	// Limits returns the limits of a kind. It must be pure. Required.
	Limits func(kind string) *record.Limits

	// StartEmpty reports whether processes of a kind may start empty where
	// their state may have been lost. Nil means never.
	StartEmpty func(kind string) bool

	// Retell converts a reply, which may be cached, to the current caller's codec and version.
	// Nil leaves it unchanged.
	Retell func(kind string, codec record.Codec, want uint32, reply *record.Body)

	// Changed is called when a process of this owner has a new state, even on a session's
	// target. Any later query sees the change. It must not block, and may be nil.
	Changed func(process segue.Address, version uint64)

	// Delegated is called when a process starts to execute at the target of a session. If the process comes back,
	// the host gets a restore or activate effect. Delegated must not block, and may be nil.
	Delegated func(process segue.Address)

	// IdleTime returns how long a process has been unused, or 0. The target of its cutover gets that in
	// [Effect].Idle. It must not block, and may be nil.
	IdleTime func(process segue.Address) time.Duration

	// Surrender is called before the shard is dropped without a handoff. It judges the evidence, and saves the
	// processes if that yields no proof. It may be nil.
	Surrender func(r *Replica, e disposal.Evidence) disposal.Proof

	// Turned receives each turn's duration and its error code or "". It may be nil.
	Turned func(d time.Duration, code segue.Code)

	// Apart is set if the replica holds one quarantined process. The host keeps that process with its home shard.
	Apart bool

	// Announces delays the first process of an empty shard until Raft has recorded that the shard is in use.
	Announces bool

	// Free recycles a record that is no longer needed. If it is nil, records and requests are
	// left to the garbage collector.
	Free func(sealed []byte)

	// Unpack gives the host a member of a block, before any effect refers to it. It must not
	// block or retain the bytes. If it is nil, the replica accepts no blocks.
	Unpack func(shard segue.ShardID, process segue.Address, c frame.Contents)

	// Outboxes tells which messages have left their senders' outboxes, so that their IDs can expire. It must not
	// block. If it is nil, the IDs expire by time alone.
	Outboxes func() *record.Outboxes

	// Storage makes the replica issue writes, see [TakeWrites]. Nil: nothing is stored.
	Storage *Storage
}

// A Moment is the state of a node's clock and lease at an event.
type Moment struct {
	Now   int64 // nanoseconds, by a clock that also runs while the machine sleeps
	Lease bool  // the node holds a lease
	// Doubtful means that the node has had no lease for so long that it, and the other end of
	// a session, may have been fenced.
	Doubtful bool
	// Outage is the total time without a lease before the current lease began, in nanoseconds.
	Outage int64
	// Full means that the session's stream is backed up. The source stops forwarding and the
	// target stops starting turns until [Replica.Drained].
	Full bool
	// Fault says why the store takes no writes, "" if it does.
	Fault string
}

// A Replica is the pure state machine of one node's role in one shard, with the modes of all
// its processes. Its methods take events and append the resulting effects to out. They do no
// I/O, read no clock and start no goroutines. Times are nanoseconds on one clock of the node.
//
// A Replica is not safe for concurrent use: the driver guards each with its own lock, and
// dispatches the effects in order while it holds that lock. Dispatching only queues work.
type Replica struct {
	switches
	entryTable

	// Every call writes these, and the end of entryTable. They are adjacent so that they share one cache line.
	turns uint64 // numbers the work given to the host
	spare *call  // memory for the next request, or nil

	cfg  ReplicaConfig
	view view.View
	role Role
	dir  directory

	before precedent

	session view.Session // the present or last one
	linked  bool         // the stream of the session is up, as far as is known
	silent  bool         // the stream is down after a timeout or an orderly close, which does not imply that the peer crashed
	stalled bool         // see [Replica.Stalled]
	closed  bool         // at a former source or a mirror: callers are redirected to the owner instead of forwarded

	// Each is zero outside the roles that use it; see [Replica.become].
	source      source
	target      target
	replacement replacement

	mirror       follower        // the shard's mirror, if this node is the owner
	lastUnlogged segue.SessionID // the latest unlogged pairing; frames of later sessions wait until the Raft log has those sessions

	calls     uint64 // numbers the forwarded requests
	forwarded int    // bytes of forwarded requests that await an answer

	unmovable   map[segue.Address]string // why a process cannot go to the last target
	quarantined map[segue.Address]bool   // processes that the log has taken out of the shard

	census    coverage.Census // of the existing processes; see census.go
	admission admission
	losses    losses

	position coverage.Position // the last write that the copy in memory has
	copiedAt uint64            // mirror, target: the Raft index of the last view before it took this role

	compared comparisons

	keepsBehind, behind bool // see behind.go

	confirmsLosses bool    // see [Replica.ConfirmLosses]
	lostEarlier    bool    // see [Replica.cameWithLoss]
	inUse          bool    // owner: the cluster knows that the shard has processes
	announcing     uint64  // owner: the Turn of the pending [EffectAnnounce], 0 for none
	unannounced    []*call // owner: the requests that wait for that announcement

	outage            int64 // the part of [Moment.Outage] that has been added to the retention of IDs
	remembersMessages bool  // reply tables still held IDs of messages between processes after the last [Replica.Sweep]

	settled bool // the node is stopping, so all further writes are synchronous; see [Replica.Settle]
	disk    storedCopy
	passive passivation
}

// NewReplica returns an idle replica.
func NewReplica(cfg ReplicaConfig) *Replica {
	// The shard's ID is in the high bits of turns, so the numbers stay unique if a quarantine moves a process to
	// another replica while the host works on it.
	return &Replica{
		cfg:      cfg,
		procs:    map[segue.Address]*process{},
		turns:    uint64(cfg.Shard) << 32,
		switches: newSwitches(0),
	}
}

// become makes one step of the role's state machine, and drops the state of the former role.
func (r *Replica) become(q Role) {
	if !r.role.next(q) {
		panic(fmt.Sprintf("handoff: shard %d: illegal transition from %s to %s", r.cfg.Shard, r.role, q))
	}

	if !r.role.target() {
		// The new role needs an entry for each process in memory. A target is exempt, so that the blocks that it
		// received stay packed when it becomes the owner.
		r.expandAll(formCompacted | formPacked)
	}

	switch {
	case q == Idle, q == Forwarding:
		r.dir.Clear(formPassive)
	case r.role == Mirroring && q == Ready: // a target tracks the cutover of each process, so passive ones need entries
		r.expandAll(formPassive)
	}

	if q.source() != r.role.source() {
		r.source = source{}

		if q.source() && r.session.Pair {
			r.source.learner.link = r.session.ID
		}
	}

	if q != Executing {
		r.target = target{}
	}

	if q == Idle || q == Owner {
		r.replacement = replacement{}
		r.compared.differs = false
		r.passive.unchecked, r.passive.forgot = false, segue.Address{}
	}

	if q == Idle || q == Forwarding || r.role == Forwarding {
		r.census, r.position = coverage.Census{}, coverage.Position{}
		r.admission = admission{saved: r.admission.saved}
		r.losses.unlisted = false
	}

	r.admission.shut = r.admission.shut || (q == Owner && !r.role.source())
	r.role, r.behind = q, false
	r.passive.heldUntil = 0
	r.passive.fetch, r.passive.bytes = 0, 0
}

// open takes a role in a new session.
func (r *Replica) open(s view.Session, q Role) {
	r.session = s
	r.linked = true
	r.silent, r.stalled = false, false
	r.closed = q == Mirroring
	r.become(q)
}

// Owns reports whether the local log makes this incarnation the owner.
func (r *Replica) Owns() bool { return r.view.Owner == r.cfg.Self }

// serves reports whether processes in mode Local may run and be answered.
func (r *Replica) serves(at Moment) bool {
	return r.Owns() && (at.Lease || !r.holds(ruleLease))
}

// Applied reports the local log's view after an entry that concerns the shard.
func (r *Replica) Applied(v view.View, at Moment, out *Effects) {
	former, index := r.view, r.currentAt()
	if r.role != Mirroring && !r.role.target() {
		r.copiedAt = v.Index
	}

	r.view = v
	r.before = precedent{mirror: former.Mirror, lost: former.Lost, index: index, unaccepted: former.Unaccepted}
	r.track(&former)
	r.trackMirror()
	r.trackTwin(&former)
	r.probeApplied(&former)

	if former.Owner != v.Owner { // if processes came with the shard, the cluster already knows that it is in use
		r.inUse, r.announcing = r.Count() > 0, 0
		r.redirectUnannounced(out)
	}

	r.followLosses(&former, at, out)

	switch r.role {
	case Idle, Forwarding:
		if !r.Owns() {
			return
		}

		r.appliedAsSuccessor(&former, at, out)
	case Owner:
		r.appliedAsOwner(out)
	case Opening, Flipping, Committing, Aborting:
		if r.Unlogged() {
			r.appliedUnlogged(at, out)
		} else {
			r.appliedAsSource(at, out)
		}
	case Ready, Executing:
		r.appliedAsTarget(at, out)
	case Mirroring:
		r.appliedAsMirror(at, out)
	}

	if former.MirrorSession != 0 && v.MirrorSession == 0 && r.Owns() {
		r.settleAll(at, out)
	}

	r.repair(at, out)
}

// appliedAsSuccessor takes ownership of a shard that this node does not have in memory.
func (r *Replica) appliedAsSuccessor(former *view.View, at Moment, out *Effects) {
	var lateEntries []*process
	if r.role == Forwarding {
		lateEntries, r.forwarded = r.sorted(), 0
		r.removeAll()
	}

	r.admitSuccessor(former, at, out)

	for _, p := range lateEntries { // requests forwarded to the previous owner, which has died, now run here
		p.requeueSent()

		for _, c := range p.queue {
			r.accept(c, Local, at, out)
		}
	}
}

func (r *Replica) appliedAsOwner(out *Effects) {
	switch {
	case !r.Owns():
		r.forget(out) // this node was suspended and its mirror took over, or it is fenced and about to exit
	case r.view.Session.ID != 0 && r.view.Session.From == r.cfg.Self:
		// This node had given up on a proposed session, but Raft has opened it after all.
		r.session = r.view.Session
		r.become(Aborting)
		out.add(Effect{Kind: EffectAbort, Session: r.session.ID, Detail: "the session opened after it was abandoned"})
	}
}

// forget drops a shard in which this node has no role any more. Waiting callers retry at the owner,
// whose reply tables know which requests have run.
func (r *Replica) forget(out *Effects) {
	proof := r.surrender()

	r.dir.Clear(formPacked)
	r.expandAll(formCompacted)

	for _, p := range r.sorted() {
		for _, c := range p.sent {
			r.unanswered(c, out)
		}

		for _, c := range p.queue {
			r.redirect(c, out)
		}

		if p.running != nil {
			p.running.refuse(segue.ErrOutcomeUnknown.Code(), "the shard moved while the request ran", out)
		}

		for _, u := range p.held() {
			u.call.refuse(segue.ErrOutcomeUnknown.Code(), "the shard moved before the reply was sent", out)
		}
	}

	r.target.dropAllChunks(out)
	r.dropAll(out)
	r.dropCopy(proof)
	r.removeAll()
	r.forwarded = 0
	r.become(Idle)
}

// dropAll has the host forget all states of the shard.
func (r *Replica) dropAll(out *Effects) {
	if r.cfg.Apart {
		for addr := range r.procs { // there is at most one
			out.add(Effect{Kind: EffectDrop, Process: addr})
		}

		return
	}

	out.add(Effect{Kind: EffectDrop, Names: r.apartNames()})
}

// ExtendRetention adds the duration of past outages to the retention of request IDs, because clients
// keep retrying until they are answered.
func (r *Replica) ExtendRetention(at Moment) {
	if d := at.Outage - r.outage; d > 0 {
		r.outage, r.passive.now = at.Outage, r.passive.now-d
		r.expandAll(formPacked)

		for _, p := range r.procs {
			p.table.Prolong(d, at.Now)
		}
	}
}

// Leased reports that the node has regained its lease.
func (r *Replica) Leased(at Moment, out *Effects) {
	if !r.Owns() {
		return
	}

	for _, p := range r.sorted() {
		r.release(p, at, out)
		r.start(p, at, out)
	}
}

// Drained reports that the stream to the source or the mirror has capacity again.
func (r *Replica) Drained(at Moment, out *Effects) {
	if r.role != Executing && !r.Mirrored() && r.source.learner.link == 0 {
		return
	}

	for _, p := range r.sorted() {
		r.start(p, at, out)
	}
}
