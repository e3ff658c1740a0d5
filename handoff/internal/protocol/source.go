package protocol

import (
	"errors"
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// Causes of a broken stream that do not imply that the peer crashed. See [Replica.Unlinked].
var (
	ErrSilent = errors.New("the peer timed out")
	ErrLeft   = errors.New("the peer closed the stream")
)

// streamLost is the reason of an Abort.
const streamLost = "the stream was lost"

// The outcomes of a session for a shard, in the Detail of [EffectEnded].
const (
	OutcomeCommitted = "committed"
	outcomeAborted   = "aborted"
	outcomeRefused   = "not opened"
	outcomeRecovered = "recovered"
)

// source is the state of a replica in the roles Opening to Aborting.
type source struct {
	hello      bool // the session's first frame, HELLO, was sent
	rostered   bool // the roster was sent, and has cut over the passive processes
	awaitsEcho bool // the target has not confirmed that its store has every process
	deferred   bool // see [Replica.DeferProposal]

	// Processes that have not been sent, and those that the target has not acknowledged.
	// Invariant: both are 0 when Commit is proposed.
	local, pending int

	comparing int // COMPARE frames that the target has not answered

	rescued []segue.Address // processes whose stuck turn was abandoned in this session; see [Replica.pausedAfterHang]

	copied    uint64               // bytes of the chunks that were sent
	lastBlock uint32               // numbers the blocks
	blocks    map[uint32]sentBlock // sent blocks whose cutover the target has not acknowledged yet
	learner   follower             // the target, if the session is a pairing
}

// acknowledge notes that the target runs or mirrors p. It reports false if that was already known.
func (s *source) acknowledge(p *process) bool {
	if p.active {
		return false
	}

	p.active = true
	s.pending--

	return true
}

// Move starts session s, for which the caller then proposes the Raft command Open. The replica must be an owner
// without a session.
func (r *Replica) Move(s view.Session) bool {
	if r.role != Owner || r.view.Session.ID != 0 || s.ID <= r.view.LastSession || !r.disk.movable() || !r.sendable(s) ||
		(r.Mirrored() && (s.Pair || s.To != r.view.Mirror || !r.mirror.inSync())) {
		return false
	}

	if s.To != r.session.To || r.view.Unread {
		r.unmovable = nil // try them again: the target is a different one, or will park what it cannot read
	}

	r.open(s, Opening)

	return true
}

// Refused reports that Open was refused, or abandoned before its outcome was known.
func (r *Replica) Refused(s segue.SessionID, out *Effects) {
	if r.role == Opening && r.session.ID == s && r.view.Session.ID != s {
		r.become(Owner)
		out.add(Effect{Kind: EffectEnded, Session: s, Detail: outcomeRefused})
		r.appliedAsOwner(out) // meanwhile the log may have opened an earlier session, or changed the owner
	}
}

// Retreat proposes aborting the session, after a lost stream, a timeout or an operator's
// request. Raft decides the outcome. With hold, the shard stays here until the hold is lifted.
func (r *Replica) Retreat(s segue.SessionID, reason string, hold bool, out *Effects) {
	r.Abort(s, reason, hold, segue.Address{}, out)
}

// Abort is [Replica.Retreat] with the process that caused it, if any.
func (r *Replica) Abort(s segue.SessionID, reason string, hold bool, culprit segue.Address, out *Effects) {
	if s != r.session.ID {
		return
	}

	switch r.role {
	case Opening:
		if r.view.Session.ID != s && !r.Unlogged() {
			r.Refused(s, out) // an Open that shows up later is answered with Abort

			return
		}
	case Flipping, Committing:
	case Idle, Owner, Aborting, Forwarding, Ready, Executing, Mirroring:
		return
	}

	r.become(Aborting)
	r.source.learner.lost = r.source.learner.lost || r.Unlogged()

	if r.Unlogged() && r.replacement.phase != phaseCopying && r.holds(ruleSealBinds) {
		// A standby with a complete copy may take over, so its pairing can only be canceled through Raft. Get the
		// pairing logged first; Replica.switched then proposes the Abort.
		r.advanceSwitch(out)

		return
	}

	// A failed pairing does not hold the shard, which may move without a mirror.
	out.add(Effect{Kind: EffectAbort, Session: s, Detail: reason, Hold: hold && (!r.session.Pair || r.Unlogged()), Process: culprit})
}

// Unlinked reports that a session's stream is permanently lost, and why.
func (r *Replica) Unlinked(s segue.SessionID, why error, out *Effects) {
	if r.Mirrored() && s == r.mirror.link {
		r.loseMirror("the stream to the mirror was lost", out)
	}

	if s != r.session.ID {
		return
	}

	r.linked = false
	r.silent = silence(why)
	r.Retreat(s, streamLost, false, out)
	r.claim(out)

	if !r.MayAdopt() {
		r.StandDown(out)
	}

	r.stopLateForwarding(out)
}

// stopLateForwarding stops a former source, which may now be the mirror, from forwarding late requests.
func (r *Replica) stopLateForwarding(out *Effects) {
	switch r.role { //nolint:exhaustive // other roles forward no late requests
	case Forwarding:
		r.stopForwarding(out)
	case Mirroring:
		r.closed = true
		r.dismiss(out)
	}
}

// appliedAsSource follows the log while this node is the source.
func (r *Replica) appliedAsSource(at Moment, out *Effects) {
	v := &r.view

	switch {
	case v.Session.ID == r.session.ID:
		r.session.Index = v.Session.Index

		if !r.source.hello && r.role == Opening {
			r.source.hello = true
			r.send(frame.Frame{Kind: frame.KindHello, Index: v.Session.Index}, out)
		}

		switch {
		case v.PartnerAway:
			r.Retreat(r.session.ID, "the target was suspended or fenced", false, out)
		case r.diverted() && (r.role == Opening || r.role == Flipping):
			r.Retreat(r.session.ID, "the assignment changed", false, out)
		}
	case v.LastSession < r.session.ID && v.Owner == r.cfg.Self: // the local log does not have this session's Open yet
	case r.session.Pair && v.MirrorSession == r.session.ID && v.Owner == r.cfg.Self:
		r.paired(out)
	case v.Owner == r.cfg.Self:
		r.aborted(at, out)
	case v.Owner == r.session.To && !v.Recovered && r.role != Opening:
		// Role Opening is excluded: a target that owns the shard before the session has opened took over as its
		// mirror, not by a commit.
		r.committed(out)
	default: // this node was suspended and its mirror took over, or it is fenced and about to exit
		out.add(Effect{Kind: EffectEnded, Session: r.session.ID, Detail: outcomeRecovered})
		r.forget(out)
	}
}

// aborted takes all processes back after an Abort. See docs/internals/handoff.md.
func (r *Replica) aborted(at Moment, out *Effects) {
	r.probeAbort()

	if r.role != Aborting {
		r.become(Aborting) // the log has an Abort that this replica did not propose
	}

	r.become(Owner)
	r.forwarded = 0
	out.add(Effect{Kind: EffectEnded, Session: r.session.ID, Detail: outcomeAborted})
	r.audit(out)

	for _, p := range r.sorted() {
		if p.mode == Delegated {
			p.takeBack((!r.linked || r.stalled) && !r.silent, out)
		}

		if p.paired { // the pairing failed, so replies no longer wait for its target
			p.paired, p.active = false, false
			r.release(p, at, out)
		}

		p.wantCutover = false
		r.start(p, at, out)
		r.refetch(p)
		r.collect(p)
	}
}

// takeBack makes a delegated process local again, on its newest state.
func (p *process) takeBack(died bool, out *Effects) {
	if p.disk&passive == 0 { // a passive process is restored when it is fetched from the store
		out.add(Effect{Kind: EffectRestore, Process: p.addr, Record: p.newest(), Died: died})
		p.stored = nil
	}

	p.mode = Local
	p.active = false
	p.merged = false
	p.flip = segue.Digest{}
	p.requeueSent()
}

// requeueSent puts the forwarded requests that were not answered back at the head of the queue.
func (p *process) requeueSent() {
	p.queue, p.sent = append(p.sent, p.queue...), nil

	for _, c := range p.queue {
		c.number = 0
	}
}

// committed gives the shard away. In a bake this node becomes its mirror. Forwarded requests are
// answered through this node for as long as the stream is up.
func (r *Replica) committed(out *Effects) {
	bake, role := r.view.Mirror == r.cfg.Self && r.view.MirrorSession == r.session.ID, Forwarding
	if bake {
		role = Mirroring
	}

	r.become(role)
	r.handOver(bake)
	r.target.upToDate = bake
	out.add(Effect{Kind: EffectEnded, Session: r.session.ID, Detail: OutcomeCommitted})

	for _, p := range r.sorted() {
		r.release(p, Moment{}, out) // the new owner has the states behind these replies

		for _, c := range p.queue { // held while an Abort was proposed
			r.redirect(c, out)
		}

		p.queue = nil

		if bake {
			p.mode, p.active = Mirror, false
			r.collect(p)
		}
	}

	if !bake {
		r.dropStates(out)
	}

	switch {
	case bake && (!r.linked || r.stalled):
		r.dismiss(out)
	case r.linked:
		r.finishForwarding(out)
	default:
		r.stopForwarding(out)
	}
}

// dropStates keeps only the entries that await an answer of the new owner.
func (r *Replica) dropStates(out *Effects) {
	entries := r.sorted()
	r.dropAll(out)
	r.removeAll()

	for _, p := range entries {
		p.mode = None
		p.exists = false
		p.lost = false
		p.broken = ""
		p.stored = nil
		p.flip = segue.Digest{}
		p.table = record.Table{}

		if !p.forgotten() {
			r.put(p)
		}
	}
}

// stopForwarding refers the waiting callers to the owner.
func (r *Replica) stopForwarding(out *Effects) {
	r.dismiss(out)
	r.removeAll()
	r.become(Idle)
}

// Soaked stops forwarding late requests. The driver calls it a fixed time after the commit.
func (r *Replica) Soaked(s segue.SessionID, out *Effects) {
	if r.session.ID == s {
		r.stopLateForwarding(out)
	}
}

// forward passes a request to the target.
func (r *Replica) forward(p *process, c *call, out *Effects) {
	if (r.role == Forwarding || r.role == Mirroring) && (!r.linked || r.closed || r.stalled) {
		r.redirect(c, out)
		r.collect(p)

		return
	}

	r.calls++
	c.number = r.calls
	c.yield = notYielded // the call may return to the queue after [Replica.Proceed]
	p.sent = append(p.sent, c)
	r.forwarded += c.size()
	r.send(frame.Frame{Kind: frame.KindForward, Process: p.addr, Call: c.number, Request: c.req}, out)
}

// frameAsSource handles what the target sends.
func (r *Replica) frameAsSource(f *frame.Frame, at Moment, out *Effects) {
	switch f.Kind {
	case frame.KindWelcome:
		r.welcome(f, out)
	case frame.KindActive:
		r.activeAtTarget(f, out)
	case frame.KindNack:
		r.nackFromTarget(f, at, out)
	case frame.KindResult:
		r.resultFromTarget(f, at, out)
	case frame.KindFinal:
		r.answer(f, at, out)
	case frame.KindClose:
		r.closed = true
		r.finishForwarding(out)
	case frame.KindRoster: // the target answers the final, empty roster: its store has every process
		r.source.awaitsEcho = false
		r.propose(out)
	case frame.KindChecked:
		r.checkedAtTarget(f, at, out)
	case frame.KindTaken:
		r.takenAtTarget(f, at, out)
	case frame.KindHello, frame.KindFlip, frame.KindForward, frame.KindDeath, frame.KindBirth, frame.KindSwapBack,
		frame.KindPiece, frame.KindBlock, frame.KindTake: // a target does not send them
	case frame.KindCredit: // flow control, which the driver handles
	case frame.KindMirror, frame.KindConfirm, frame.KindCompare, frame.KindCompared: // handled in Replica.Frame
	}
}

func (r *Replica) welcome(f *frame.Frame, out *Effects) {
	r.audit(out)

	if r.role != Opening || (f.Index < r.session.Index && r.holds(ruleUnknownSession)) {
		return
	}

	if !r.sendable(r.session) {
		r.Retreat(r.session.ID, "the target cannot keep processes passive", false, out)

		return
	}

	r.become(Flipping)
	r.notePeerStore(r.session.To)

	r.source.awaitsEcho = r.disk.peerEchoes()
	// A pairing's target confirms the first copy of each process like an update. The replies of a copied process
	// are therefore released by those confirmations, without waiting for the rest of the shard.
	r.source.learner.synced = r.session.Pair
	names := make([]string, 0, len(r.procs))

	for _, p := range r.sorted() {
		r.collect(p)

		if r.procs[p.addr] == nil || p.disk&passive != 0 {
			continue
		}

		r.source.local++

		// The roster includes a process that a running or queued request may create. It also includes a lost process,
		// which must stay lost if this node dies.
		p.listed = p.lost || p.exists || !p.idle()
		if p.listed {
			names = append(names, p.addr.String())
		}
	}

	r.send(frame.Frame{Kind: frame.KindRoster, Names: names, Passive: r.listPassive(), Position: r.position}, out)
	r.delegatePassive(out)
	r.emptied(out)
	out.add(Effect{Kind: EffectFlipping, Session: f.Session})

	if len(r.unmovable) > 0 {
		for _, p := range r.sorted() {
			if !r.fits(p) { // the previous session failed to move it
				r.isolate(p.addr, out)
			}
		}
	}

	r.propose(out) // an empty shard commits at once
}

// emptied sends a second, empty roster once no process is left here. New processes are created on the target, so
// it knows all processes from then on, and the two copies can be compared.
func (r *Replica) emptied(out *Effects) {
	r.compareTarget(out)

	if r.role == Flipping && r.source.local == 0 && (!r.session.Pair || r.disk.peerEchoes()) {
		r.sendBarred(frame.Frame{Kind: frame.KindRoster, Position: r.position}, r.shared(), out)
	}
}

func (r *Replica) activeAtTarget(f *frame.Frame, out *Effects) {
	p := r.procs[f.Process]
	if p == nil || p.mode != Delegated || p.active || r.role == Forwarding {
		return
	}

	// In a swap, each end uses the hash that it remembers of the last mirrored record. An end that has passivated
	// the process has forgotten that hash, so the comparison is skipped.
	unhashed := r.cfg.Storage != nil && r.Mirrored() && (f.Hash == segue.Digest{} || p.flip == segue.Digest{})

	if f.Hash != p.flip && !unhashed {
		r.Abort(f.Session, fmt.Sprintf("%s: the received record differs from the one that was sent", f.Process), false, f.Process, out)

		return
	}

	r.source.acknowledge(p)
	r.propose(out)
}

// resultFromTarget stores the result of a turn, and then releases its reply.
func (r *Replica) resultFromTarget(f *frame.Frame, at Moment, out *Effects) {
	p := r.find(f.Process) // after the commit this node may be the mirror, and have passivated the process
	if p == nil {
		return
	}

	if r.holds(ruleStoreBeforeRelease) {
		r.store(p, f, out)
	}

	r.answer(f, at, out)
}

// answer passes a reply of the target to its callers.
func (r *Replica) answer(f *frame.Frame, at Moment, out *Effects) {
	p := r.procs[f.Process]
	if p == nil || f.Call == 0 {
		return
	}

	for i, c := range p.sent {
		if c.number != f.Call {
			continue
		}

		p.sent = slices.Delete(p.sent, i, i+1)
		r.forwarded -= c.size()

		switch f.Refusal {
		case "":
			r.relay(p, c, f, at, out)
		case segue.ErrNotOwner.Code():
			c.refuse(segue.ErrRetry.Code(), f.Detail, out)
		default:
			c.refuse(f.Refusal, f.Detail, out)
		}

		r.collect(p)
		r.finishForwarding(out)

		return
	}
}

// relay gives the reply of the target to the callers.
func (r *Replica) relay(p *process, c *call, f *frame.Frame, at Moment, out *Effects) {
	switch {
	case f.Kind == frame.KindFinal: // the target ran the request as the owner, so this node's lease and store do not matter
		c.token = f.Token
		r.reply(p, c, f.Reply, f.Ver, out)
	// This node is no longer allowed to store the result, and cannot tell when the new owner has stored it.
	case r.shared() && !r.Owns() && r.holds(ruleOwnerStores):
		r.unanswered(c, out)
	default:
		r.deliver(p, heldReply{call: c, reply: f.Reply, ver: f.Ver}, at, out)
	}
}

// finishForwarding ends the forwarding when the target is the owner and answered
// everything.
func (r *Replica) finishForwarding(out *Effects) {
	if r.role == Forwarding && r.closed && len(r.procs) == 0 {
		r.stopForwarding(out)
	}
}
