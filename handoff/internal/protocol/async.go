package protocol

// This file keeps one invariant: a reply precedes the sync of its write only if the kind is [Async] and the shard has
// the mirror that the kind asks for. The stored copy is marked for as long as it may lack such a write.

// A lag says why the stored copy may lack acknowledged writes. The copy has the marker [WriteUnsynced] unless it is lagNone.
type lag uint8

const (
	lagNone     lag = iota
	lagStale        // those writes are accounted for by a load, or are being synced, and no further one lags
	lagAccepted     // the kinds of those writes ask for no mirror
	lagMirrored     // some of them rely on the shard's mirror
)

// mayLag reports whether the outputs of p may leave before its writes are synced. Those of a quarantined process may not:
// the marker is kept by the owner of the home shard, which may be another node.
func (r *Replica) mayLag(p *process) bool {
	if r.durability(p) != Async || r.cfg.Apart || r.settled {
		return false
	}

	return r.view.MirrorSession != 0 || !r.cfg.Storage.Mirrored(p.addr.Kind)
}

// markUnsynced stores a marker before the shard's first asynchronous write. A load that finds the marker after a
// crash reports that writes may be lost.
func (r *Replica) markUnsynced(p *process) {
	if r.disk.lag == lagNone || r.disk.lag == lagStale {
		r.disk.lag = lagAccepted

		w := Write{Op: WriteUnsynced}
		if r.disk.complete {
			w.wait = waitShard
		}

		r.write(w)
	}

	if r.disk.lag == lagAccepted && r.cfg.Storage.Mirrored(p.addr.Kind) {
		r.disk.lag = lagMirrored
	}
}

// catchUp makes the outputs of an owner that is left without a mirror wait for the writes that relied on one. That includes the
// replies that the mirror's end has just released. It removes a stale marker once the log has any loss, and the store every process.
func (r *Replica) catchUp() {
	if r.disk.lag == lagMirrored && r.view.MirrorSession == 0 && r.Owns() {
		r.disk.lag = lagStale
		r.write(Write{Op: WriteUnsynced, wait: waitPending})
	}

	if r.disk.lag == lagStale && r.Owns() && r.disk.complete && r.disk.movable() && len(r.disk.unstored) == 0 {
		r.markSettled()
	}
}

func (r *Replica) markSettled() {
	r.disk.lag = lagNone
	r.write(Write{Op: WriteSettled})
}

// Settle is called when the node stops serving. It removes the stored marker of unsynced writes, so that the next
// load reports no loss. A target or mirror does so too, since its copy may be the one that is resumed. Any further
// writes, which a session may still cause, are synchronous.
func (r *Replica) Settle() {
	r.settled = true

	if (r.Owns() || r.role.target() || r.role == Mirroring) && r.persists() && r.disk.complete && !r.cfg.Apart {
		r.markSettled()
	}
}
