package protocol

import (
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// This file turns the changes of single processes into writes. The storage of whole shards is in storedcopy.go.
// See docs/internals/durability.md.

// SaveTimer names the turn that runs no handler and stores a process whole.
const SaveTimer = "\x00save"

// diskFlags relate a process to its stored chain.
type diskFlags uint8

const (
	dirty      diskFlags = 1 << iota // its chain is not current, so the next write must be whole
	unstorable                       // the last attempt to encode it failed
	onDisk                           // it has a chain
	chained                          // its chain may have more than one entry
	passive                          // its state and reply table are only in the store
	remembers                        // it is passive, and its stored reply table may not have expired
)

// durability returns the durability of p's kind, or Volatile if the node has no store.
func (r *Replica) durability(p *process) Durability {
	if r.cfg.Storage == nil {
		return Volatile
	}

	return r.cfg.Storage.Durability(p.addr.Kind)
}

// shared reports whether the replica follows the rules of a shared store.
func (r *Replica) shared() bool {
	return r.cfg.Storage != nil && r.cfg.Storage.Shared && !r.disk.private
}

// persists reports whether this node writes the shard to its store now.
func (r *Replica) persists() bool { return r.cfg.Storage != nil && (!r.shared() || r.Owns()) }

// TakeWrites returns the writes of the last event. They are valid until the next one.
func (r *Replica) TakeWrites() []Write {
	r.catchUp()
	r.cover()

	writes := r.disk.writes
	r.disk.writes = writes[:0]

	return writes
}

func (r *Replica) write(w Write) {
	w.Shard, w.Epoch = r.cfg.Shard, r.disk.epoch
	w.Position = r.position

	if !r.holds(ruleSyncBeforeRelease) {
		w.wait = waitNone
	}

	r.disk.writes = append(r.disk.writes, w)
}

// writeProcess issues a write about p. The target of a session may not write to a shared store,
// and withholds the write until it owns the shard.
func (r *Replica) writeProcess(p *process, w Write) {
	w.Process = p.addr

	if w.Op == WriteUpdate {
		p.disk |= onDisk | chained
	} else {
		w.Trim = p.disk&chained != 0
		p.disk &^= onDisk | chained

		if w.Op == WriteSnapshot {
			p.disk |= onDisk
		}

		if w.Trim && r.role == Flipping && r.rewrites(p) {
			w.Session = r.session.ID // keep the chunks that this session has stored: the cutover's record builds on them
		}

		// The snapshot may take several keys: if it has chunks, exceeds the limit for one key, or is large enough
		// for an embedded store to split it so as to rewrite only the changed parts.
		if w.Session != 0 || len(w.Data) > record.MaxStoredPart || (len(w.Data) >= record.MinPatched && !r.cfg.Storage.Shared) {
			p.disk |= chained
		}
	}

	if !r.persists() {
		r.disk.withhold(w)

		return
	}

	// Outputs wait for the write only if this node's stored copy of the shard is complete. Before that, the
	// cluster does not rely on this copy alone.
	if r.disk.complete {
		w.wait = waitProcess
	}

	if r.mayLag(p) {
		r.markUnsynced(p)
		w.wait = waitLagging
	}

	r.write(w)
}

func (c *storedCopy) withhold(w Write) {
	earlier := c.withheld[w.Process]
	if w.Op != WriteUpdate {
		earlier, w.Trim = nil, true
	}

	insert(&c.withheld, w.Process, append(earlier, w))
}

// persistChange stores the version of p that a request produced, here or on another node.
func (r *Replica) persistChange(p *process, sealed *record.Sealed, client record.ClientID, existed bool, now int64) {
	if r.durability(p) == Volatile {
		if p.exists != existed {
			r.persistExistence(p)
		}

		return
	}

	replies := p.table.Lookup(client)

	restored := len(replies) > 0 && mayBringIDs(&replies[0].Reply)
	if restored {
		replies = p.table.Entries()
	}

	if sealed.Base == 0 && p.disk&passive == 0 &&
		(restored || p.disk&onDisk == 0 || p.ver == 1 || p.ver%p.table.SnapshotEvery(len(sealed.Bytes)) == 0) {
		r.persistWhole(p, sealed, 0, now)

		return
	}

	reply := r.storedReplies(p, replies)
	r.writeProcess(p, Write{
		Op:    WriteUpdate,
		Ver:   p.ver,
		Data:  record.EncodeEntry(sealed, p.ver, 0, reply, now),
		At:    now,
		Delta: sealed.Base != 0,
	})
}

func (r *Replica) persistWhole(p *process, sealed *record.Sealed, chunks segue.SessionID, now int64) {
	table := r.storedReplies(p, p.table.WithLog(now))
	r.writeProcess(p, Write{
		Op:      WriteSnapshot,
		Ver:     p.ver,
		Data:    record.EncodeEntry(sealed, p.ver, chunks, table, now),
		At:      now,
		Session: chunks,
	})
}

// storedReplies converts cached replies for a shared store, from which the release of the mirror or
// the target may have to load the process.
func (r *Replica) storedReplies(p *process, table []record.Entry) []record.Entry {
	if !r.shared() || !r.Owns() || r.cfg.Storage.AdaptReplies == nil {
		return table
	}

	if r.view.Mirror != (view.Peer{}) {
		table = r.cfg.Storage.AdaptReplies(r.view.Mirror, p.addr, table)
	}

	if r.role.source() {
		table = r.cfg.Storage.AdaptReplies(r.session.To, p.addr, table)
	}

	return table
}

// persistExistence stores only whether p exists, without its state, so that p can be reported as lost after a
// crash.
func (r *Replica) persistExistence(p *process) {
	if p.exists || p.lost {
		r.writeProcess(p, Write{Op: WriteSnapshot, Data: record.EncodeEntry(&record.Sealed{}, 0, 0, nil, 0)})
	} else if p.disk&onDisk != 0 {
		r.writeProcess(p, Write{Op: WriteDelete})
	}
}

// persistTurn stores the outcome of a numbered turn that ran here.
func (r *Replica) persistTurn(p *process, c *call, res *Ran, existed bool, at Moment) {
	sealed := &res.Record
	if res.Stored.Bytes != nil {
		sealed = &res.Stored

		if r.cfg.Free != nil {
			defer r.cfg.Free(sealed.Bytes)
		}
	}

	if s := res.Standby; s != nil && s.Record.Bytes != nil && !c.whole && r.rewrites(p) {
		sealed = &s.Record
	}

	switch {
	case p.mode == Exec && res.Failed != "":
		r.markDirty(p) // p goes back to the source, but must be saved here if the session commits first
	case r.durability(p) != Volatile && (res.Unstored != "" || sealed.Bytes == nil) && p.mode == Local:
		r.disk.fail(p)
	case c.whole:
		r.persistWhole(p, sealed, 0, at.Now)
		r.disk.markClean(p)
	case p.disk&dirty == 0:
		r.persistChange(p, sealed, c.req.Client, existed, at.Now)
	}
}

// persistFrame stores the change to p that came in a target's result or a mirror update.
func (r *Replica) persistFrame(p *process, f *frame.Frame, existed bool) {
	if r.persists() && (f.Kind == frame.KindResult || !r.shared() || r.disk.peerDiffers) {
		r.persistChange(p, &f.Record, f.Request.Client, existed, f.At)
	} else if r.persists() && p.exists != existed {
		insert(&r.disk.unstored, p.addr, true) // the new owner stores it
	}
}

// persistFlip stores a process that arrives at its cutover. The cutover does not wait for the write.
func (r *Replica) persistFlip(p *process, f *frame.Frame) {
	if r.cfg.Storage == nil {
		return
	}

	if r.shared() {
		r.inherit(p)

		return
	}

	if r.target.chunks[p.addr] || r.target.upToDate {
		p.disk |= onDisk | chained
	}

	switch {
	case r.durability(p) == Volatile:
		arrived := *p
		arrived.exists = f.Exists
		r.persistExistence(&arrived)
		p.disk = arrived.disk
	case r.target.chunks[p.addr]:
		r.persistWhole(p, &f.Record, f.Session, f.Record.At)
	default:
		r.persistWhole(p, &f.Record, 0, f.Record.At)
	}
}

func (r *Replica) persistPiece(f *frame.Frame) {
	if r.persists() && !r.shared() && r.cfg.Storage.Durability(f.Process.Kind) != Volatile {
		r.writePiece(f.Process, &f.Record)
	}
}

func (r *Replica) writePiece(addr segue.Address, chunk *record.Sealed) {
	r.turns++
	r.write(Write{Op: WritePiece, Process: addr, Session: r.session.ID, Turn: r.turns, Data: slices.Clone(chunk.Bytes)})
}

// rewrites reports whether a source stores what it sends of p. The shared store must be readable
// for an older release before that release can own the shard.
func (r *Replica) rewrites(p *process) bool {
	return r.shared() && r.disk.peerStores && r.durability(p) != Volatile && r.cfg.Storage.Downgrades(r.session.To, p.addr.Kind)
}

// rewriteFlip stores the record of a cutover. No output waits for that.
func (r *Replica) rewriteFlip(p *process, sealed *record.Sealed, now int64) {
	if r.rewrites(p) {
		r.persistWhole(p, sealed, r.session.ID, now)
		r.disk.writes[len(r.disk.writes)-1].wait = waitNone
	}
}

// inherit continues the chain that the source wrote to the shared store, if this node can.
func (r *Replica) inherit(p *process) {
	if !r.shared() || !r.role.target() {
		return
	}

	p.disk |= onDisk | chained
	if !r.disk.peerStores || !r.cfg.Storage.Inherits(r.session.From, p.addr.Kind) {
		r.markDirty(p)
	}
}

// discard removes p from the replica and from the store.
func (r *Replica) discard(p *process) {
	if p.disk&onDisk != 0 && p.mode != None && r.persists() {
		r.write(Write{Op: WriteDelete, Process: p.addr, Trim: p.disk&chained != 0})
	}

	if p.ver > 0 && !r.mirror.inSync() { // a new process at this address would repeat the versions that the twin has
		r.disk.twin = view.Peer{}
	}

	r.delist(p.addr)
	delete(r.disk.unstored, p.addr)
}

// markDirty notes that the chain of p is not current. An owner holds the replies of p until it has stored p whole;
// see [Replica.save].
func (r *Replica) markDirty(p *process) {
	if r.cfg.Storage == nil {
		return
	}

	p.disk = p.disk&^unstorable | onDisk | chained | dirty
	insert(&r.disk.saving, p.addr, true)
}

func (c *storedCopy) markClean(p *process) {
	p.disk &^= dirty | unstorable
	delete(c.unstored, p.addr)
	delete(c.saving, p.addr)
}

// fail notes that p cannot be encoded. Until a later turn repairs it, it answers with an error.
func (c *storedCopy) fail(p *process) {
	p.disk |= dirty | unstorable
	insert(&c.unstored, p.addr, true)
	delete(c.saving, p.addr)
}

func unstorableDetail(p *process) string {
	return fmt.Sprintf("the state of %s cannot be encoded, so its last turn is not stored; see the owner's log", p.addr)
}

// save starts the turn that stores a dirty process, and reports whether it did.
func (r *Replica) save(p *process, at Moment, out *Effects) bool {
	if p.disk&(dirty|unstorable) != dirty || p.turn != 0 || p.mode != Local || !r.mayStart(p, at) {
		return false
	}

	if p.lost || r.durability(p) == Volatile {
		r.persistExistence(p)
		r.disk.markClean(p)
		r.saved(p, at, out)

		return false
	}

	r.run(p, &call{addr: p.addr, timer: SaveTimer}, at, out)

	return true
}

// saved releases what waited for a save.
func (r *Replica) saved(p *process, at Moment, out *Effects) {
	r.release(p, at, out)
	r.completeAsOwner(at, out)
}

// refusesWrite reports whether the store's fault prevents a request from running.
func (r *Replica) refusesWrite(p *process, c *call, at Moment) bool {
	return at.Fault != "" && p.mode == Local && c.numbered() && r.durability(p) != Volatile
}
