package protocol

import (
	"math"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
)

// Flip starts the cutover of one process: the host freezes it once its running turn, if any, has ended. The driver
// paces its calls of Flip by the amount of data in flight.
func (r *Replica) Flip(addr segue.Address, out *Effects) {
	p := r.procs[addr]
	if r.role != Flipping || p == nil || p.mode != Local || p.paired || p.work == workFreeze || !r.fits(p) {
		return
	}

	if p.turn != 0 {
		p.wantCutover = true

		return
	}

	r.freeze(p, out)
}

func (r *Replica) freeze(p *process, out *Effects) {
	if r.role != Flipping || p.mode != Local || p.turn != 0 || !r.fits(p) {
		return
	}

	if p.lingering > 0 && !r.session.Pair {
		p.wantCutover = true

		return
	}

	if p.disk&unstorable != 0 { // the store lacks p's current state, on which the target's updates would build
		r.Unmovable(p.addr, unstorableDetail(p), out)

		return
	}

	if r.Mirrored() && p.ver > 0 && !r.session.Pair {
		r.swapBack(p, out)

		return
	}

	if r.precopyIDs(p, out) {
		return
	}

	r.begin(p, workFreeze)
	out.add(Effect{
		Kind: EffectFreeze, Process: p.addr, Turn: p.turn, Ver: p.ver, Table: p.table.Entries(), Exists: p.exists, Lost: p.lost,
		Unread: r.view.Unread, Session: r.session.ID,
	})
}

// Linger has the effect of [Ran].Lingers during a turn that ends a process. It reports false if the process already delays its
// cutover, which one that ends repeatedly could otherwise do forever.
func (r *Replica) Linger(addr segue.Address) bool {
	p := r.procs[addr]
	if p == nil || p.lingering > math.MaxInt8 || (p.lingering > 0 && p.wantCutover) {
		return false
	}

	p.lingering++

	return true
}

// Released reports that the host has finished cleaning up after a process that ended, so its cutover may proceed.
// See [Ran].Lingers.
func (r *Replica) Released(addr segue.Address, at Moment, out *Effects) {
	p := r.procs[addr]
	if p == nil || p.lingering == 0 {
		return
	}

	p.lingering--
	r.resume(p, at, out)
}

// Frozen is the outcome of [EffectFreeze]. See [Replica.Frozen].
type Frozen struct {
	Process segue.Address
	Turn    uint64 // of the effect
	Record  record.Sealed
	Failed  string
	Left    bool // skipped because other processes took too long; retry later
}

// Frozen reports the outcome of [EffectFreeze]: a record or an error. With neither, the process is large, and the
// host has only taken a chunk of it, which [Replica.Piece] sends. A process that cannot be encoded stays, and
// holds its shard back unless it can be quarantined.
func (r *Replica) Frozen(
	addr segue.Address, turn uint64, sealed record.Sealed, failed string, at Moment, out *Effects,
) {
	p := r.end(addr, turn, workFreeze)
	if p == nil {
		return
	}

	switch fits := r.fits(p); { // the target may have refused a chunk meanwhile
	case fits && failed != "":
		r.Unmovable(addr, failed, out)

		fallthrough
	case !fits || r.role != Flipping:
		out.add(Effect{Kind: EffectRestore, Process: addr})
	case sealed.Bytes == nil: // the host took a chunk, and the process continues to serve
		out.add(Effect{Kind: EffectPieces, Process: addr})
	default:
		r.sendFlip(p, &sealed, at, out)

		return
	}

	r.start(p, at, out)
}

func (r *Replica) sendFlip(p *process, sealed *record.Sealed, at Moment, out *Effects) {
	f := frame.Frame{
		Kind:    frame.KindFlip,
		Process: p.addr,
		Ver:     p.ver,
		Record:  *sealed,
		Table:   p.table.WithoutLog(),
		Exists:  p.exists || p.lost,
	}
	f.Idle = r.idleAtCutover(p)
	r.rewriteFlip(p, sealed, at.Now)
	r.flushIDs(p, at, out)
	r.send(f, out)

	p.bytes = uint32(len(sealed.Bytes))
	r.sent(p, sealed.Hash, at, out)
}

// sent updates p after it was sent in a record or block with the given hash. In a pairing p keeps running here;
// otherwise it becomes delegated.
func (r *Replica) sent(p *process, hash segue.Digest, at Moment, out *Effects) {
	if r.session.Pair {
		r.source.learner.setProgress(p, 0, hash)
		r.pair(p, at, out)
	} else {
		p.flip = hash
		r.delegate(p, out)
	}
}

// Left reports that the host skipped an [EffectFreeze] because other processes took too long.
// The process keeps running here and is cut over later.
func (r *Replica) Left(addr segue.Address, turn uint64, at Moment, out *Effects) {
	p := r.end(addr, turn, workFreeze)
	if p == nil {
		return
	}

	out.add(Effect{Kind: EffectLater, Process: addr})
	out.add(Effect{Kind: EffectRestore, Process: addr})
	r.start(p, at, out)
}

// Unmovable handles a process that cannot be encoded. It proposes a quarantine if that is allowed. Otherwise it
// aborts the session, and has the shard held unless it is mirrored.
func (r *Replica) Unmovable(addr segue.Address, failed string, out *Effects) {
	if r.role == Flipping && !r.Mirrored() && r.unfit(addr, failed) {
		r.isolate(addr, out)
	} else {
		r.Abort(r.session.ID, failed, !r.Mirrored(), addr, out)
	}
}

// delegate forwards the queued requests of a process that was cut over.
func (r *Replica) delegate(p *process, out *Effects) {
	p.mode = Delegated
	p.active = false
	p.counts = p.exists
	r.source.local--
	r.source.pending++
	r.emptied(out)

	if r.cfg.Delegated != nil {
		r.cfg.Delegated(p.addr)
	}

	r.forwardQueued(p, out)
}

func (r *Replica) forwardQueued(p *process, out *Effects) {
	waiting := p.queue
	p.queue = nil

	for _, c := range waiting {
		if len(c.waiters) > 0 { // drop due timers and a pending activation: the target runs its own
			r.forward(p, c, out)
		}
	}
}

// Unlocal returns the processes that have not been cut over yet.
func (r *Replica) Unlocal() []segue.Address {
	all := r.sorted()
	list := make([]segue.Address, 0, len(all))

	for _, p := range all {
		if p.mode == Local && !p.paired && r.fits(p) {
			list = append(list, p.addr)
		}
	}

	return list
}

// DeferProposal keeps a source in role Flipping until [Replica.ResumeProposal], as a late acknowledgment would. In particular,
// the source does not seal a standby's copy meanwhile. Once that copy is sealed, a failure of the standby costs the shard
// its old mirror.
func (r *Replica) DeferProposal(id segue.SessionID) {
	if r.session.ID == id && r.role == Flipping {
		r.source.deferred = true
	}
}

// ResumeProposal undoes [DeferProposal].
func (r *Replica) ResumeProposal(id segue.SessionID, out *Effects) {
	if r.session.ID == id {
		r.source.deferred = false
		r.propose(out)
	}
}

func (r *Replica) propose(out *Effects) {
	if r.role != Flipping || r.source.local > 0 || (r.source.pending > 0 && r.holds(ruleAllActive)) || r.source.awaitsEcho ||
		(r.source.comparing > 0 && r.holds(ruleCompared)) {
		return
	}

	r.audit(out)

	if len(r.losses.unrecorded) > 0 || r.role != Flipping || r.source.deferred {
		return
	}

	r.become(Committing)

	if r.Unlogged() {
		r.replacement.phase = phaseSealed
		r.send(frame.Frame{Kind: frame.KindClose}, out)
	} else {
		out.add(Effect{Kind: EffectCommit, Session: r.session.ID, Tally: r.tally()})
	}
}

// tally counts the processes that were cut over and are still delegated.
func (r *Replica) tally() Tally {
	t := Tally{Bytes: r.source.copied, Processes: uint64(r.Passive())}

	for _, p := range r.procs {
		if p.mode != Delegated || (p.flip == (segue.Digest{}) && !p.counts) {
			continue // created on the target
		}

		t.Bytes += uint64(p.bytes)
		t.Digest = t.Digest.Add(p.flip)

		if p.counts {
			t.Processes++
		}
	}

	return t
}
