package handoff

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/protocol"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// A Host runs the processes.
type Host interface {
	// Do executes effects of one kind (run, freeze, piece, activate, merge, restore, drop,
	// reply, refuse or redirect), given the local log's view of their shard. It must not
	// retain the slice. The shard's lock is held, so Do must return immediately, must not call
	// the [Driver] before it returns, and must do slow work asynchronously. The host reports
	// the outcome of a run, freeze, piece or activation with [Driver.Ran], [Driver.Frozen],
	// [Driver.Taken] and [Driver.Activated].
	//
	// Processes that are frozen or activated in one call are believed to be idle. The host may
	// handle them sequentially and report their outcomes together.
	//
	// Record buffers are reused, so each has one owner at a time: the host while it activates the record, and the
	// driver once the host has returned the record in an outcome.
	//
	// Each process has at most one run, freeze, piece or activation in progress. An operation for a process that
	// has since been dropped may still be running; its outcome is ignored.
	Do(list []Effect, v *view.View)
	// Load reports the node's turn load, which paces sessions.
	Load() Load
	// Manifest describes to a peer what this node can host.
	Manifest() []byte
	// Agree checks whether processes can move between this node and a peer with that manifest,
	// and negotiates their encoding for the session. It may block.
	Agree(s segue.SessionID, peer Peer, manifest []byte) error
	// Adapt converts the body of a request that is about to be forwarded into a version that
	// the peer reads, if there is one. It must not modify the bytes in place.
	Adapt(to Peer, process segue.Address, b *Body)
}

// ShardEpoch is a shard with the epoch of its owner.
type ShardEpoch struct {
	Shard segue.ShardID
	Epoch segue.Epoch
}

// ShardTally counts what a session moved for one shard.
type ShardTally struct {
	Shard segue.ShardID
	Tally protocol.Tally
}

// A Loss describes the processes that a dead owner had and its successor does not.
type Loss struct {
	Shard ShardEpoch
	From  Peer     // the incarnation that held or wrote the processes
	Names []string // nil if unknown
}

// An Arbiter decides ownership. Its methods block until the outcome is known and then return
// nil. After an error, they are retried with the same arguments. They may be called
// concurrently.
type Arbiter interface {
	// Open opens a session and reports which of the shards it covers.
	Open(ctx context.Context, s Session, shards []ShardEpoch) (opened []bool, err error)
	// Commit makes the target the owner and reports for which shards.
	Commit(ctx context.Context, s segue.SessionID, shards []ShardTally, pauses []byte, fired map[Rule]uint64) (done []bool, err error)
	// Abort ends a session, except for shards that have already been decided.
	Abort(ctx context.Context, s segue.SessionID, shards []segue.ShardID, reason string) error
	// OutOfSync ends the mirrors that a session created. While the shard has an open session,
	// it has no effect and returns no error.
	OutOfSync(ctx context.Context, s segue.SessionID, shards []segue.ShardID) error
	Recorder
}

// A Recorder is the part of an [Arbiter] that records processes and shards that did not move.
type Recorder interface {
	// Quarantine separates a process from a moving shard, and reports whether it did.
	Quarantine(ctx context.Context, s segue.SessionID, shard segue.ShardID, process segue.Address, reason string) (done bool, err error)
	// Hold keeps a shard on this node.
	Hold(ctx context.Context, shard segue.ShardID, reason, process string) error
	// ReportLoss records a loss.
	ReportLoss(ctx context.Context, l Loss) error
}

// A Driver runs the replicas of one node. It opens sessions for shards that are assigned
// elsewhere, carries frames over streams, and dispatches work to its host. It is safe for
// concurrent use.
type Driver struct {
	cfg   Config
	slots []*slot

	wake    chan struct{} // wakes the planner, [Driver.plan], which opens sessions
	effects sync.Pool     // recycles *Effects

	adoptable atomic.Int64           // number of complete standby copies; see [Driver.MayAdopt]
	hurried   atomic.Bool            // see [Driver.Hurry]
	stopped   atomic.Bool            // Run has ended, so no further frame is sent
	fault     atomic.Pointer[string] // see [Driver.SetStorageFault]

	mu        sync.Mutex // guards the fields below
	applied   uint64
	advanced  chan struct{} // closed when applied grows
	sessions  map[sessionClass]*session
	served    map[*stream]bool  // incoming streams, and the outgoing streams of pairings
	greetings map[greeting]bool // the HELLO frames that are being served
	lastID    segue.SessionID
	running   context.Context
	early     []func(context.Context) // spawned before Run
	closing   bool                    // Run takes no more goroutines
	group     sync.WaitGroup
}

// slot holds this node's replica of one shard or of one quarantined process. For a quarantined process, home is
// the slot of its home shard; a shard's slot is its own home.
type slot struct {
	shard segue.ShardID
	home  atomic.Pointer[slot]
	// forwards caches whether the replica forwards requests, for reads without the lock.
	forwards atomic.Bool
	// wants caches whether the replica needs a session, for the planner.
	wants atomic.Bool
	// behind caches whether the replica keeps the copy of an ended mirror.
	behind atomic.Bool

	mu         sync.Mutex // home.mu guards the fields below
	replica    *Replica
	barrier    protocol.Barrier
	process    segue.Address           // set if the slot holds a quarantined process
	apart      map[segue.Address]*slot // slots of the quarantined processes whose home shard this is
	links      map[segue.SessionID]*stream
	moves      backoff         // for sessions that move the shard to another node
	pairings   backoff         // for sessions that give the shard a mirror
	standbys   backoff         // for sessions that replace the shard's mirror
	unreadable string          // why the shard cannot be loaded
	reporting  *Replica        // the replica whose losses are being recorded, or nil
	opening    segue.SessionID // the last pairing that this node, as its standby, proposed to open
	ending     segue.SessionID // the session that created the last mirror that outOfSync proposed to end

	expeditedAt time.Time // see [Driver.Expedite]
}

// backoff delays the retry of a failed session with the same peer.
type backoff struct {
	with     Peer
	attempts int // consecutive failures
	until    time.Time
}

// maxDoublings limits how often the delay doubles. Each attempt costs two log entries, but a shard that can move
// again should not wait long.
const maxDoublings = 3

// failed records a failure and doubles the delay, up to a limit.
func (b *backoff) failed(with Peer, first time.Duration) {
	if with != b.with {
		*b = backoff{with: with}
	}

	b.until = time.Now().Add(first << min(b.attempts, maxDoublings))
	b.attempts++
}

// holds reports whether it is too early to try again with a peer.
func (b *backoff) holds(with Peer, now time.Time) bool { return with == b.with && now.Before(b.until) }

// NewDriver returns a driver. It starts nothing.
func NewDriver(cfg Config) (*Driver, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("handoff: config: %w", err)
	}

	cfg = cfg.withDefaults()
	d := &Driver{
		cfg: cfg, wake: make(chan struct{}, 1), effects: sync.Pool{New: func() any { return new(Effects) }},
		advanced: make(chan struct{}), sessions: map[sessionClass]*session{}, served: map[*stream]bool{},
		greetings: map[greeting]bool{},
	}

	for i := range segue.ShardID(cfg.Shards + MaxQuarantined) {
		s := &slot{shard: i, links: map[segue.SessionID]*stream{}, replica: d.newReplica(i)}
		s.home.Store(s)
		d.slots = append(d.slots, s)
	}

	return d, nil
}

func (d *Driver) newReplica(shard segue.ShardID) *Replica {
	var unpack func(segue.ShardID, segue.Address, Contents)
	if d.cfg.Packer != nil {
		unpack = d.cfg.Packer.Unpack
	}

	r := protocol.NewReplica(protocol.ReplicaConfig{
		Shard: shard, Self: d.cfg.Self, Limits: d.cfg.Limits, StartEmpty: d.cfg.StartEmpty,
		Retell: d.cfg.Retell, Changed: d.cfg.Changed, Turned: d.cfg.Trace.Turned, Apart: uint32(shard) >= d.cfg.Shards,
		Announces: d.cfg.Announce != nil && uint32(shard) < d.cfg.Shards, Free: FreeRecord,
		Delegated: d.cfg.Delegated, Storage: d.cfg.Storage, Unpack: unpack, Outboxes: d.cfg.Outboxes, IdleTime: d.cfg.IdleTime,
		Surrender: d.cfg.Surrender,
	})
	r.ConfirmLosses()

	if d.cfg.HasRoom != nil {
		r.KeepBehind()
	}

	r.OnMismatch(func(difference string) { d.mismatched(shard, difference) })

	return r
}

// Run opens sessions until ctx is done, then waits for its goroutines. It may be called only
// once.
func (d *Driver) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	d.mu.Lock()
	d.running = ctx

	for _, f := range d.early {
		d.group.Go(func() { f(ctx) })
	}

	d.early = nil
	d.mu.Unlock()

	d.plan(ctx)

	d.mu.Lock()
	d.closing = true
	d.mu.Unlock()

	d.group.Wait()
	d.stopped.Store(true)

	return nil
}

// spawn starts f in a goroutine for which Run waits. A node takes calls just before Run begins, so f may start only then.
// It reports false if Run is ending.
func (d *Driver) spawn(f func(ctx context.Context)) bool {
	d.mu.Lock()
	defer d.mu.Unlock()

	switch ctx := d.running; {
	case d.closing:
		return false
	case ctx == nil:
		d.early = append(d.early, f)
	default:
		d.group.Go(func() { f(ctx) })
	}

	return true
}

// keptEffects is the largest capacity of a pooled effect list. Most events have one or two effects, a batch has
// that many per process, and the end of a session has one for each process of the shard.
const keptEffects = 2048

// with locks a shard, calls f with its replica and executes the resulting effects.
func (d *Driver) with(shard segue.ShardID, f func(r *Replica, at Moment, out *Effects)) {
	s := d.slots[shard]
	defer s.lock().Unlock()

	d.step(s, f)
}

// step is [Driver.with] for a slot that is already locked.
func (d *Driver) step(s *slot, f func(r *Replica, at Moment, out *Effects)) {
	before, forwarded := s.replica.Role(), s.replica.ForwardedBytes()
	link := s.links[s.replica.Session().ID]
	at := d.cfg.Moment()
	at.Full, at.Fault = s.full(link), d.storageFault(s)
	adoptable, owned := s.replica.MayAdopt(), s.replica.Owns()

	out := d.effects.Get().(*Effects)
	s.replica.ExtendRetention(at)
	f(s.replica, at, out)

	// Incoming streams outlive Run. A checkpoint may follow it, and would lack whatever is acknowledged now.
	if d.stopped.Load() {
		*out = slices.DeleteFunc(*out, func(e Effect) bool { return e.Kind == EffectSend })
	}

	after := s.replica.Role()
	if link != nil {
		link.forwarded.Add(int64(s.replica.ForwardedBytes() - forwarded))
	}

	// Update the count before the effects are dispatched: once a standby has confirmed its complete copy to the
	// owner, [Driver.MayAdopt] must report that copy.
	switch now := s.replica.MayAdopt(); {
	case now && !adoptable:
		d.adoptable.Add(1)
	case adoptable && !now:
		d.adoptable.Add(-1)
	}

	if d.cfg.Storage != nil {
		d.persist(s, owned, at, out)
	}

	d.carryOut(s, out)
	d.recordLosses(s)

	to, _ := s.replica.Destination()
	s.wants.Store(to != (Peer{}))
	s.forwards.Store(s.replica.Forwards())

	if is := s.replica.IsBehind(); is != s.behind.Load() {
		s.behind.Store(is)
	}

	if s.replica.OpensForOwner() {
		d.openForOwner(s)
	}

	if before != after && (before == Forwarding || before == Mirroring) {
		for _, l := range s.links {
			if l.source != nil {
				l.source.notify() // the session may have ended
			}
		}
	}

	if before != after && d.cfg.Trace.Role != nil {
		d.cfg.Trace.Role(s.shard, before, after)
	}
}

// carryOut dispatches effects and recycles their list.
func (d *Driver) carryOut(s *slot, out *Effects) {
	d.dispatchAll(s, *out)

	if cap(*out) <= keptEffects {
		clear(*out)
		*out = (*out)[:0]
		d.effects.Put(out)
	}
}

// Applied reports the local log's view of a shard after an entry. Calls for one shard must be
// in log order.
func (d *Driver) Applied(shard segue.ShardID, v view.View) { d.Restored(shard, v, nil) }

// Restored is [Driver.Applied] for an entry that gives this node back a shard that its earlier incarnation saved.
func (d *Driver) Restored(shard segue.ShardID, v view.View, saved *Saved) {
	if uint32(shard) < d.cfg.Shards {
		d.with(shard, func(r *Replica, at Moment, out *Effects) {
			if l := d.slots[shard].links[r.View().MirrorSession]; l != nil && v.MirrorSession != r.View().MirrorSession {
				l.cancelConfirms(shard)
				if l.source != nil {
					l.source.notify() // the session may have ended
				}
			}

			r.Restore(v, saved, at, out)
		})
		d.shedBehind(d.slots[shard])
	} else {
		d.appliedQuarantined(d.slots[shard], v, saved)
	}

	d.nudge()
}

// Advanced reports that all entries up to a Raft index were applied.
func (d *Driver) Advanced(index uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.applied = max(d.applied, index)
	close(d.advanced)
	d.advanced = make(chan struct{})
}

// Request passes a request to its shard's replica. The reply is delivered through [Host.Do],
// possibly before Request returns.
func (d *Driver) Request(shard segue.ShardID, addr segue.Address, req *Request, t Ticket) {
	d.at(shard, addr, func(r *Replica, at Moment, out *Effects) { r.Request(addr, req, t, at, out) })
}

// Fire reports that a process's timer is due.
func (d *Driver) Fire(shard segue.ShardID, addr segue.Address, timer string) {
	d.at(shard, addr, func(r *Replica, at Moment, out *Effects) { r.Fire(addr, timer, at, out) })
}

// Ran reports the outcome of an [EffectRun].
func (d *Driver) Ran(shard segue.ShardID, addr segue.Address, turn uint64, res *Ran) {
	d.at(shard, addr, func(r *Replica, at Moment, out *Effects) { r.Ran(addr, turn, res, at, out) })
}

// Released reports that the host has finished cleaning up after a process that ended, which may now move to
// another node. See [Ran].Lingers.
func (d *Driver) Released(shard segue.ShardID, addr segue.Address) {
	d.at(shard, addr, func(r *Replica, at Moment, out *Effects) { r.Released(addr, at, out) })
}

// Frozen reports the outcomes of one shard's [EffectFreeze] effects.
func (d *Driver) Frozen(shard segue.ShardID, list []Frozen) {
	each(d, shard, list, func(f *Frozen) segue.Address { return f.Process }, func(r *Replica, f *Frozen, at Moment, out *Effects) {
		if f.Left {
			r.Left(f.Process, f.Turn, at, out)
		} else {
			r.Frozen(f.Process, f.Turn, f.Record, f.Failed, at, out)
		}
	})
}

// Activated reports the outcomes of one shard's [EffectActivate] effects.
func (d *Driver) Activated(shard segue.ShardID, list []Activated) {
	each(d, shard, list, func(a *Activated) segue.Address { return a.Process }, func(r *Replica, a *Activated, at Moment, out *Effects) {
		r.Activated(a.Process, a.Turn, *a, at, out)
	})
}

// Leased reports that the node has regained its lease.
func (d *Driver) Leased() {
	for i := range d.slots {
		d.with(segue.ShardID(i), func(r *Replica, at Moment, out *Effects) { r.Leased(at, out) })
	}
}

// Inspect calls f with a shard's replica, which f must neither modify nor retain.
func (d *Driver) Inspect(shard segue.ShardID, f func(r *Replica)) {
	s := d.slots[shard]
	defer s.lock().Unlock()

	f(s.replica)
}

// InspectAt is [Driver.Inspect] for the replica that holds a given process.
func (d *Driver) InspectAt(shard segue.ShardID, addr segue.Address, f func(r *Replica)) {
	s := d.slots[shard]
	defer s.lock().Unlock()

	if x := s.apart[addr]; x != nil {
		s = x
	}

	f(s.replica)
}

// Forwards reports whether this node has just handed off a shard and still forwards its requests to the new owner.
// Meanwhile, [Driver.Request] on this node is the most reliable way to reach the shard.
func (d *Driver) Forwards(shard segue.ShardID) bool {
	return d.slots[shard].forwards.Load()
}

// Self returns the driver's incarnation.
func (d *Driver) Self() Peer { return d.cfg.Self }

func (d *Driver) nudge() {
	select {
	case d.wake <- struct{}{}:
	default:
	}
}

// Reached waits until an index was reported to [Driver.Advanced], or returns an error when ctx
// is done.
func (d *Driver) Reached(ctx context.Context, index uint64) error {
	for {
		d.mu.Lock()
		done, more := d.applied >= index, d.advanced
		d.mu.Unlock()

		if done {
			return nil
		}

		select {
		case <-more:
		case <-ctx.Done():
			return fmt.Errorf("the log has not reached index %d: %w", index, context.Cause(ctx))
		}
	}
}
