package protocol

import (
	"cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/shard/disposal"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// This file keeps one invariant: whenever the log names a node as the owner of a shard, that
// node's store has every acknowledged write, or is marked as incomplete.

// storedCopy is the state of a replica's copy in the store.
type storedCopy struct {
	writes   []Write                   // of the current event
	withheld map[segue.Address][]Write // writes that a target may not issue to a shared store until the commit
	saving   map[segue.Address]bool    // processes whose stored state is outdated, and that wait to be stored whole
	unstored map[segue.Address]bool    // processes whose last change this node cannot store
	resumed  coverage.Position         // see [Replica.Includes]
	covered  summary                   // of the stored coverage; zero if that must be written

	epoch   segue.Epoch   // fences the writes
	loading uint64        // the pending load of the whole shard, 0 for none
	former  view.Peer     // the previous owner
	twin    view.Peer     // owner: see [Replica.trackTwin]
	apart   segue.Address // the only process, if the shard is a quarantined one
	lag     lag

	complete    bool // the store has, or is about to get, [MarkerComplete]
	peerStores  bool // the other end of the session has the same type of store, embedded or shared
	peerDiffers bool // the other end has a store of the other type

	// private is set on a target or mirror with a shared store while the owner has an embedded
	// one. No other node writes the shard to the shared store then, so it serves as this node's own.
	private bool

	current bool // the copy in memory is at least as new as the one that is being loaded
	rewound bool // the store has lost confirmed writes, and the shard must be written again
}

// Loading reports whether the owner is still reading the shard from its store.
func (r *Replica) Loading() bool { return r.disk.loading != 0 }

// FormerOwner returns the node whose writes were loaded, or this node if that is unknown.
func (r *Replica) FormerOwner() view.Peer { return cmp.Or(r.disk.former, r.cfg.Self) }

// movable reports whether the store has every process, so that a session may begin.
func (c *storedCopy) movable() bool {
	return c.loading == 0 && len(c.saving) == 0 && !c.rewound
}

// track updates the epoch, the former owner and the quarantined process from the log.
func (r *Replica) track(former *view.View) {
	if r.Owns() {
		r.disk.epoch = r.view.Epoch
	}

	if former.Owner != r.view.Owner {
		r.disk.former = former.Owner
		r.disk.resumed = coverage.Position{}
		r.disk.covered = summary{}
	}

	if r.view.Process != (segue.Address{}) { // keep the address when the quarantine ends, which clears it in the view
		r.disk.apart = r.view.Process
	}
}

func (r *Replica) markComplete(w wait) {
	r.disk.complete = true

	if !r.cfg.Apart && !r.disk.rewound { // a quarantined process is stored atomically, and needs no marker
		r.write(Write{Op: WriteComplete, wait: w})
	}
}

// completeAsOwner marks the owner's stored copy as complete once every process has been saved.
func (r *Replica) completeAsOwner(at Moment, out *Effects) {
	if r.cfg.Storage == nil || r.disk.complete || !r.Owns() || !r.disk.movable() {
		return
	}

	r.markComplete(waitShard)

	for _, p := range r.sorted() {
		r.release(p, at, out)
	}
}

// completeAsCopy marks the stored copy of a target or a mirror as complete, after it has received every process.
func (r *Replica) completeAsCopy() {
	if r.persists() && !r.shared() && !r.disk.complete {
		r.markComplete(waitNone)
	}
}

// echo answers the empty roster by which the source says that it has sent every process. The answer, also an empty
// roster, leaves once those processes are stored.
func (r *Replica) echo(out *Effects) {
	if r.cfg.Storage != nil && r.target.whole && !r.target.verifying && !r.declines(out) {
		r.completeAsCopy()
		r.sendBarred(frame.Frame{Kind: frame.KindRoster}, !r.shared(), out)
	}
}

// sendBarred sends a frame. If barred is set, the [Barrier] holds it until all earlier writes are synced.
func (r *Replica) sendBarred(f frame.Frame, barred bool, out *Effects) {
	r.send(f, out)
	(*out)[len(*out)-1].Barred = barred && r.holds(ruleStoredBeforeCommit)
}

// notePeerStore records which type of store the other end of a session has.
func (r *Replica) notePeerStore(peer view.Peer) {
	r.disk.peerStores = r.cfg.Storage != nil && r.cfg.Storage.Stores(peer)
	r.disk.peerDiffers = r.cfg.Storage.differs(peer)
}

func (s *Storage) differs(peer view.Peer) bool {
	return s != nil && s.Differs != nil && s.Differs(peer)
}

// peerEchoes reports whether the target confirms that its store has every process.
func (c *storedCopy) peerEchoes() bool { return c.peerStores || c.peerDiffers }

// MayUseStandby reports whether an owner may copy a shard to a standby while it has its mirror. It may not if its
// own store is embedded and the mirror's is shared: the standby might use the same store, which can hold only one
// copy of a shard.
func (r *Replica) MayUseStandby() bool {
	return !r.cfg.Storage.differs(r.view.Mirror) || r.cfg.Storage.Shared
}

// beginCopy prepares the store of a target.
func (r *Replica) beginCopy() {
	if r.cfg.Storage == nil {
		return
	}

	r.notePeerStore(r.session.From)
	r.disk.withheld, r.disk.epoch = nil, r.view.Epoch
	r.disk.private = r.cfg.Storage.Shared && r.disk.peerDiffers
	r.verifyCopy()

	if (r.shared() && !r.disk.peerStores) || (!r.shared() && !r.target.upToDate) {
		r.clearCopy(disposal.Proof{})

		if !r.cfg.Apart {
			r.write(Write{Op: WriteIncomplete})
		}
	}
}

func (r *Replica) clearCopy(proof disposal.Proof) {
	r.disk.covered = summary{}
	r.disk.complete, r.disk.lag = false, lagNone

	switch addr := r.disk.apart; {
	case !r.cfg.Apart:
		r.write(Write{Op: WriteClear, Keep: r.apartProcesses(), Removes: uint32(r.Entries()), Proof: proof})
	case addr != (segue.Address{}):
		r.write(Write{Op: WriteDelete, Process: addr, Trim: true, Discards: true, Proof: proof})
	}
}

// handOver ends a source's responsibility for the stored shard, at the commit. In a bake, the node keeps its own
// copy. A shared copy is cleared if the new owner does not use it, since it would go stale.
func (r *Replica) handOver(bake bool) {
	r.disk.unstored = nil
	r.disk.private = r.shared() && r.disk.peerDiffers && bake
	r.disk.rewound = r.disk.rewound && r.disk.private

	if (r.shared() && !r.disk.peerStores) || (r.persists() && !bake) {
		r.clearCopy(r.handedOff())
	}

	if r.shared() {
		r.disk.complete = false
	}
}

// dropCopy clears the stored copy of a node that has no role in the shard any more. A former owner keeps its copy
// if the cluster may have lost state.
func (r *Replica) dropCopy(proof disposal.Proof) {
	if r.cfg.Storage == nil {
		return
	}

	owned := r.role == Owner || r.role.source()
	if proof.Valid() && !r.shared() && (!owned || (!r.view.Lossy && !r.view.Recovered)) {
		r.clearCopy(proof)
	}

	r.disk = storedCopy{writes: r.disk.writes, epoch: r.disk.epoch, former: r.disk.former, apart: r.disk.apart}
}

// assume makes the new owner responsible for the stored shard. In a takeover, the former owner has died.
func (r *Replica) assume(takeover, upToDate bool, out *Effects) {
	withheld := r.disk.withheld
	r.disk.withheld = nil

	switch {
	case r.cfg.Storage == nil:
	case !r.shared():
		r.markComplete(waitNone)
		r.write(Write{Op: WriteClaim, wait: waitShard})
		r.disk.private = false
	case takeover && r.disk.peerStores && !r.cfg.Apart:
		r.load(r.disk.former)
		r.disk.current = upToDate
		r.markAllDirty()
	case takeover && r.disk.peerStores: // the source has stored all that was acknowledged
		r.disk.complete, r.disk.saving = true, nil
		r.dropAll(out)
		r.loadProcess(r.disk.apart)
	case r.disk.peerStores:
		r.disk.complete, r.disk.lag = true, lagNone
		r.write(Write{Op: WriteClaim, From: r.disk.former, wait: waitShard})

		for _, p := range r.sorted() {
			for _, w := range withheld[p.addr] {
				r.write(w)
			}
		}

		if r.settled { // this node is stopping, so remove the marker of unsynced writes that the source may have left
			r.Settle()
		}
	default:
		r.disk.complete, r.disk.lag = false, lagNone
		r.write(Write{Op: WriteClaim, wait: waitShard})

		if !r.cfg.Apart {
			r.clearCopy(disposal.Proof{})
			r.write(Write{Op: WriteIncomplete})
		}

		r.markAllDirty()
	}
}

func (r *Replica) markAllDirty() {
	r.expandAll(formPacked)

	for _, p := range r.procs {
		r.markDirty(p)
	}
}
