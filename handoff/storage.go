package handoff

import (
	"context"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/protocol"
	"github.com/segue-cluster/segue/handoff/internal/record"
)

// A Durability says whether the turns of a kind are stored. See [protocol.Durability].
type Durability = protocol.Durability

// The levels, from weakest to strongest.
const (
	Volatile = protocol.Volatile
	Async    = protocol.Async
	Sync     = protocol.Sync
)

// Storage describes the store of a node. See [protocol.Storage].
type Storage = protocol.Storage

// A Write is one change to the store. See [protocol.Write].
type Write = protocol.Write

// A WriteOp is the type of a [Write].
type WriteOp = protocol.WriteOp

// The operations on a store. Each is specified at [protocol.WriteOp].
const (
	WriteSnapshot   = protocol.WriteSnapshot
	WriteUpdate     = protocol.WriteUpdate
	WritePiece      = protocol.WritePiece
	WriteDelete     = protocol.WriteDelete
	WriteClear      = protocol.WriteClear
	WriteIncomplete = protocol.WriteIncomplete
	WriteComplete   = protocol.WriteComplete
	WriteUnsynced   = protocol.WriteUnsynced
	WriteSettled    = protocol.WriteSettled
	WriteClaim      = protocol.WriteClaim
	WriteLoad       = protocol.WriteLoad
	WriteCoverage   = protocol.WriteCoverage
)

// A Marker says whether a store's copy of a shard is absent, incomplete or complete.
type Marker = protocol.Marker

// The markers.
const (
	MarkerAbsent     = protocol.MarkerAbsent
	MarkerIncomplete = protocol.MarkerIncomplete
	MarkerComplete   = protocol.MarkerComplete
)

// A Chain replays the stored entries of one process. See [record.Chain].
type Chain = record.Chain

// A Stored is a process that was read from the store. See [protocol.Stored].
type Stored = protocol.Stored

// Loaded is the outcome of [WriteLoad]. See [protocol.Loaded].
type Loaded = protocol.Loaded

// SaveTimer is the reserved timer name of a turn that runs no handler and stores a full record of its process.
const SaveTimer = protocol.SaveTimer

// MaxStoredPart is the size above which a stored entry is split over several keys.
const MaxStoredPart = record.MaxStoredPart

// ErrEntryFormat is returned for a stored entry that a later release has written.
var ErrEntryFormat = record.ErrEntryFormat

// EncodeSnapshot returns the stored entry for the self-contained record of a process and its reply table.
func EncodeSnapshot(state []byte, ver uint64, table []Entry, now int64) []byte {
	return record.EncodeEntry(&Sealed{Bytes: state}, ver, 0, table, now)
}

// StampEntry sets the time at which the record of a stored entry was made.
func StampEntry(entry []byte, made time.Time) { record.StampEntry(entry, made) }

// A Journal writes to the store of a node.
type Journal interface {
	// Submit queues writes, which must take effect atomically and after all earlier ones to their home shard. If
	// urgent is set, an effect such as a reply waits for these writes or for earlier ones. The lock of the shard is
	// held: Submit must not block or keep the slice. The outcome is reported to [Driver.Persisted].
	Submit(writes []Write, urgent bool)
	// Permit returns an error if this node's state must not move to a peer. The session's shards are then held,
	// unless the error matches [segue.ErrRetry]. It may block.
	Permit(ctx context.Context, to Peer) error
}

// persist submits the store writes that the replica has just produced, and holds back the effects that depend on a
// write.
func (d *Driver) persist(s *slot, owned bool, at Moment, out *Effects) {
	writes, home := s.replica.TakeWrites(), s.home.Load().shard
	s.barrier.Issue(writes, d.cfg.Storage.Bound, at)
	urgent := s.barrier.Hold(owned, at, out)

	for i := range writes {
		writes[i].Home = home
		urgent = urgent || !writes[i].Deferrable()
	}

	if urgent || len(writes) > 0 {
		d.cfg.Journal.Submit(writes, urgent)
		clear(writes)
	}
}

// Persisted reports that the writes of a shard up to sequence number seq are synced. If fenced is set, the store
// has instead refused the writes since the previous call. Calls for one shard must be in order.
func (d *Driver) Persisted(shard segue.ShardID, seq uint64, fenced bool) {
	s := d.slots[shard]
	defer s.lock().Unlock()

	out := d.effects.Get().(*Effects)
	s.barrier.Done(seq, fenced, out)
	d.carryOut(s, out)
}

// Loaded reports the outcome of a [WriteLoad].
func (d *Driver) Loaded(w *Write, l *Loaded) {
	d.LoadFailed(w, "")
	d.at(w.Home, w.Process, func(r *Replica, at Moment, out *Effects) { r.Loaded(w.Process, l, at, out) })
	d.nudge()
}

// LoadFailed records why a read from the store ([WriteLoad]) has failed so far, as the error text for calls to the
// shard. It reports whether the read is still needed.
func (d *Driver) LoadFailed(w *Write, why string) (needed bool) {
	s := d.slots[w.Home]
	defer s.lock().Unlock()

	if x := s.apart[w.Process]; x != nil {
		s = x
	}

	s.unreadable = ""
	needed = s.replica.Loading() || s.replica.Works(w.Process)
	if needed {
		s.unreadable = frame.Clip(why)
	}

	return needed
}

// Rewound reports that the store has lost writes to a shard that it had confirmed.
func (d *Driver) Rewound(shard segue.ShardID) { d.with(shard, (*Replica).Rewound) }

// Incomplete reports whether this node owns a shard that it has yet to read from the store, or to write there in
// full.
func (d *Driver) Incomplete() (incomplete bool) {
	for _, s := range d.slots {
		d.Inspect(s.shard, func(r *Replica) { incomplete = incomplete || r.Incomplete() })
	}

	return incomplete
}

// Settle records in the store that no acknowledged write is missing from it. The node must have
// stopped serving.
func (d *Driver) Settle() {
	for _, s := range d.slots {
		d.with(s.shard, func(r *Replica, _ Moment, _ *Effects) { r.Settle() })
	}
}

func (d *Driver) storageFault(s *slot) string {
	if fault := d.fault.Load(); fault != nil && *fault != "" {
		return *fault
	}

	return s.unreadable
}

// SetStorageFault says why the store takes no writes, or with "" that it does again. Meanwhile
// callers get [segue.ErrStorage] instead of waiting, and incoming shards stay with their owners.
func (d *Driver) SetStorageFault(fault string) {
	fault = frame.Clip(fault)
	d.fault.Store(&fault)
	if fault == "" {
		d.Leased() // as after regaining the lease, the replicas resume their queued work

		return
	}

	for _, s := range d.slots {
		mu := s.lock()

		out := d.effects.Get().(*Effects)
		s.barrier.Fail(fault, out)
		d.carryOut(s, out)

		if open := s.replica.BorrowView().Session; open.To == d.cfg.Self {
			d.decline(s.shard, open.ID, fault)
		}

		mu.Unlock()
	}
}

// decline aborts a session as its target.
func (d *Driver) decline(shard segue.ShardID, id segue.SessionID, why string) {
	d.spawn(func(ctx context.Context) {
		d.retryProposal(ctx, func(ctx context.Context) error {
			open := false
			d.Inspect(shard, func(r *Replica) { open = r.View().Session.ID == id })
			if !open {
				return nil
			}

			return d.cfg.Arbiter.Abort(ctx, id, []segue.ShardID{shard}, "the target declined the shard: "+why)
		})
	})
}

// maxUncommitted limits the shards of a session whose cutovers have begun but whose commit is not proposed yet.
// With a store, a commit waits until the shard's writes are stored.
const maxUncommitted = 16

// outrunsStore reports whether the session must wait before it starts another shard. That bounds the target's
// queue of writes without pausing any process. The lock of the session is held.
func (x *session) outrunsStore() bool {
	x.queue.uncommitted = slices.DeleteFunc(x.queue.uncommitted, func(shard segue.ShardID) bool { return !x.open[shard] })

	return x.d.cfg.Storage != nil && len(x.queue.uncommitted) >= maxUncommitted
}

// permit asks the journal whether the shards of a session may go to its target.
func (x *session) permit(ctx context.Context) error {
	if x.d.cfg.Journal == nil {
		return nil
	}

	return x.d.cfg.Journal.Permit(ctx, x.to)
}
