package protocol

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// target is the state of a replica in the roles Ready, Executing and Mirroring.
type target struct {
	roster       map[string]bool // existing processes that have not arrived
	rostered     bool            // the roster is complete
	whole        bool            // the source has sent every process
	upToDate     bool            // this node has every acknowledged write
	claimed      bool            // this node has proposed the session's Commit or Abort itself; see [Replica.claim]
	lossRecorded bool            // the copy is behind, and the log has a loss since its owner was fenced
	came         Tally           // counts the processes that were cut over

	verifying bool // the echo waits for [Replica.Verified]

	// Data that has arrived ahead of the cutover of its processes.
	blocks map[uint32]checkedBlock
	chunks map[segue.Address]bool
	ids    map[segue.Address]*record.IDLog
}

// Frame handles a session frame. It reports false if the session is not in the local log yet;
// the host then holds this frame and later ones until the next [Replica.Applied].
func (r *Replica) Frame(f *frame.Frame, at Moment, out *Effects) bool {
	if f.Session > max(r.view.LastSession, r.lastUnlogged) && r.holds(ruleUnknownSession) {
		return false
	}

	if r.replacementFrame(f, at, out) {
		return true
	}

	switch f.Kind {
	case frame.KindHello:
		r.helloFromSource(f, out)
	case frame.KindForward:
		r.forwardFromSource(f, at, out) // the request is answered even if its session has ended
	case frame.KindMirror:
		r.updateFromOwner(f, out)
	case frame.KindConfirm:
		r.confirmFromFollower(f, at, out)
	case frame.KindCompare:
		r.compareFromOwner(f, out)
	case frame.KindCompared:
		r.comparedAtCopy(f, out)
	case frame.KindWelcome, frame.KindRoster, frame.KindFlip, frame.KindActive,
		frame.KindNack, frame.KindResult, frame.KindFinal, frame.KindDeath,
		frame.KindBirth, frame.KindClose, frame.KindSwapBack, frame.KindPiece, frame.KindCredit,
		frame.KindBlock, frame.KindChecked, frame.KindTake, frame.KindTaken:
		if f.Kind == frame.KindDeath && r.follows(f.Session) {
			r.buryForOwner(f, out)
		}

		if f.Kind == frame.KindClose && r.follows(f.Session) {
			r.send(frame.Frame{Kind: frame.KindConfirm, Shard: f.Shard, Session: f.Session}, out) // confirms all earlier frames
		}

		if f.Session != r.session.ID && r.holds(ruleStaleSession) {
			return true
		}

		if r.role.target() || r.pairedMirror() {
			r.frameAsTarget(f, at, out)
		} else {
			r.frameAsSource(f, at, out)
		}
	}

	return true
}

// frameAsTarget handles what the source sends.
func (r *Replica) frameAsTarget(f *frame.Frame, at Moment, out *Effects) {
	if r.role == Ready && (f.Kind == frame.KindFlip || f.Kind == frame.KindSwapBack || f.Kind == frame.KindTake) {
		r.become(Executing)
	}

	switch f.Kind {
	case frame.KindRoster:
		r.target.whole = r.target.rostered && len(f.Names) == 0 // a second, empty roster means that every process was sent
		r.position = r.position.Latest(f.Position)
		r.target.expect(f.Names...)
		r.passiveFromSource(f.Passive, at)
		r.target.rostered = !f.More
		r.echo(out)
		r.claim(out)
	case frame.KindBirth:
		r.target.expect(f.Process.String())
	case frame.KindFlip:
		r.target.attachIDs(f, at.Now)
		r.flipFromSource(f, out)
	case frame.KindSwapBack:
		r.swapFromSource(f, at, out)
	case frame.KindDeath:
		delete(r.target.roster, f.Process.String())
		r.target.dropChunks(f.Process, out)
	case frame.KindPiece:
		r.pieceFromSource(f, at, out)
	case frame.KindBlock:
		r.blockFromSource(f, out)
	case frame.KindTake:
		r.takeFromSource(f, at, out)
	case frame.KindHello, frame.KindForward, frame.KindMirror, frame.KindConfirm,
		frame.KindCompare, frame.KindCompared: // handled in Replica.Frame
	case frame.KindWelcome, frame.KindActive, frame.KindNack, frame.KindResult, frame.KindFinal, frame.KindClose, frame.KindCredit,
		frame.KindChecked, frame.KindTaken: // a source does not send them
	}
}

// expect adds to the roster.
func (t *target) expect(names ...string) {
	if t.roster == nil {
		t.roster = make(map[string]bool, len(names))
	}

	for _, n := range names {
		t.roster[n] = true
	}
}

func (r *Replica) helloFromSource(f *frame.Frame, out *Effects) {
	s := r.view.Session

	if !r.holds(ruleUnknownSession) && s.ID != f.Session {
		s = view.Session{ID: f.Session, To: r.cfg.Self}
		if r.role.target() {
			r.forget(out)
		}
	}

	if s.ID != f.Session || s.To != r.cfg.Self {
		return // the session has ended, or has another target
	}

	r.stopLateForwarding(out) // the shard is returning to this node

	if r.behind { // the new copy takes its place
		r.forget(out)
	}

	if r.role != Idle && r.role != Mirroring {
		return
	}

	r.enter(s, out)
}

// enter makes this node the target of a session.
func (r *Replica) enter(s view.Session, out *Effects) {
	wasMirror, role := r.role == Mirroring, Ready
	if s.Pair {
		role = Mirroring
	}

	r.open(s, role)
	r.target.upToDate = wasMirror
	r.beginCopy()
	r.send(frame.Frame{Kind: frame.KindWelcome, Index: r.view.Index}, out)
}

// flipFromSource installs a process: to run here or, in a pairing, to be mirrored.
func (r *Replica) flipFromSource(f *frame.Frame, out *Effects) {
	mirrors := r.role == Mirroring
	if !mirrors && r.quarantined[f.Process] { // sent before the source learned that a chunk was refused
		return
	}

	// Whether a process that is to run here exists is known once it is activated.
	in := incoming{addr: f.Process, from: fromPeer, state: f.Record, table: f.Table, exists: mirrors && f.Exists, idle: f.Idle}
	in.state.Ver = f.Ver

	r.persistFlip(r.install(&in, 0, out), f)
	delete(r.target.chunks, f.Process)

	if mirrors {
		delete(r.target.roster, f.Process.String())
		r.acknowledge(frame.Frame{Kind: frame.KindConfirm, Process: f.Process, Ver: f.Ver}, out)
	}
}

// Activated is the outcome of [EffectActivate].
type Activated struct {
	Process segue.Address
	Turn    uint64 // of the effect

	Exists bool   // the record holds a state
	Lost   bool   // the record says that the state was lost
	Failed string // the record cannot become a state here, and why
	Unread bool   // the record is parked for a node that can read it
}

// Activated reports the outcome of [EffectActivate].
func (r *Replica) Activated(
	addr segue.Address, turn uint64, res Activated, at Moment, out *Effects,
) {
	p := r.end(addr, turn, workActivate)
	if p == nil {
		return
	}

	r.setExists(p, res.Exists)
	p.lost, p.broken = res.Lost && !p.accepted, res.Failed

	if res.Lost && p.accepted {
		r.forgetLoss(p, out)
	}

	p.accepted = false
	delete(r.target.roster, addr.String())

	if res.Failed != "" && !res.Unread && p.mode == Exec {
		r.nack(p, res.Failed, out)

		return
	}

	if p.mode == Exec {
		r.activated(p, out)
	}

	if p.wantCutover { // this node has become the owner, and has begun a session of its own meanwhile
		r.resume(p, at, out)
	} else {
		r.start(p, at, out)
	}

	r.claim(out)
}

// activated tells the source that a process runs here.
func (r *Replica) activated(p *process, out *Effects) {
	r.target.came.Bytes += uint64(p.bytes)
	p.bytes = 0
	r.target.came.Digest = r.target.came.Digest.Add(p.flip)

	if p.exists {
		r.target.came.Processes++
	}

	r.acknowledge(frame.Frame{Kind: frame.KindActive, Process: p.addr, Ver: p.ver, Hash: p.flip}, out)
}

// nack rejects a process, which returns to the source. Its copy and its queue stay until the session ends: if the
// session commits before the source sees the rejection, this node owns the process and must answer.
func (r *Replica) nack(p *process, why string, out *Effects) {
	p.nacked = true
	r.send(frame.Frame{Kind: frame.KindNack, Process: p.addr, Detail: why}, out)
}

func (r *Replica) forwardFromSource(f *frame.Frame, at Moment, out *Effects) {
	c := &call{
		addr: f.Process, req: f.Request,
		waiters: []waiter{{
			shard: f.Shard, session: f.Session, number: f.Call, codec: f.Request.Body.Codec, want: f.Request.Want,
		}},
	}

	if f.Session != r.session.ID && r.role.target() && r.holds(ruleStaleSession) {
		r.redirect(c, out)

		return
	}

	if r.quarantined[f.Process] && r.holds(ruleApartStaysApart) { // sent before the source took it back
		r.redirect(c, out)

		return
	}

	switch r.role {
	case Idle:
		r.redirect(c, out)
	case Owner, Opening, Flipping, Committing, Aborting, Forwarding, Mirroring:
		r.accept(c, Local, at, out) // a late request is handled like any other
	case Ready, Executing:
		if r.role == Ready {
			r.become(Executing)
		}

		p := r.find(f.Process)
		if p == nil && r.declines(out) {
			r.redirect(c, out)

			return
		}

		if p == nil {
			// A source that has applied the commit forwards requests without checking whether an unknown process
			// may have been lost, so check here.
			if r.mayBeLost(c, out) {
				return
			}

			p = r.put(&process{addr: f.Process, mode: Exec, lost: r.bornLost(c)}) // the request creates the process
			r.inherit(p)
		}

		r.enqueue(p, c, at, out)
	}
}

// result sends the reply and the state after a turn to the source.
func (r *Replica) result(p *process, c *call, res *Ran, out *Effects) {
	f := frame.Frame{Kind: frame.KindResult, Process: p.addr, Reply: res.kept(), Ver: p.ver}

	// The source relays the reply that it caches. If that is of an older version, the callers get theirs as a duplicate does.
	apart := f.Reply.Body.Version < res.Reply.Body.Version

	if len(c.waiters) > 0 && !apart {
		f.Shard = c.waiters[0].shard
		f.Session = c.waiters[0].session
		f.Call = c.waiters[0].number
	}

	if c.numbered() {
		f.Record, f.Exists = res.Record, res.Exists
		f.Position = r.position
		p.flip = res.Record.Hash
		f.Request = record.Request{Client: c.req.Client, N: c.req.N}
	}

	r.send(f, out)

	if apart {
		r.reply(p, c, res.Reply, p.ver, out)
	}
}

// appliedAsTarget follows the log while this node is the target.
func (r *Replica) appliedAsTarget(at Moment, out *Effects) {
	switch {
	case r.view.Session.ID == r.session.ID:
		r.claim(out)
	case r.Owns():
		r.promote(at, out)
	default: // aborted
		r.forget(out)
	}
}

// mayCommit reports whether this node is the target of an open session, and has received every process.
func (r *Replica) mayCommit() bool {
	if r.role == Mirroring { // only a standby is up to date before its pairing commits
		return r.target.upToDate && r.view.Session.ID == r.session.ID
	}

	return r.role.target() && (r.target.whole || !r.holds(ruleWhole))
}

// Claims reports whether the Commit that this node has proposed as the target of a session is still undecided.
func (r *Replica) Claims(id segue.SessionID) bool { return r.session.ID == id && r.mayCommit() }

// claim proposes Commit for a source that has sent every process and then failed.
func (r *Replica) claim(out *Effects) {
	if r.target.claimed || !r.mayCommit() || (r.linked && !r.stalled && !r.view.PartnerAway) {
		return
	}

	for _, p := range r.procs {
		if p.nacked || p.work == workActivate || r.checking(p) {
			return
		}
	}

	if r.declines(out) {
		return
	}

	r.target.claimed = true
	out.add(Effect{
		Kind:    EffectCommit,
		Session: r.session.ID,
		Tally:   r.target.came,
		Barred:  r.persists() && r.holds(ruleStoredBeforeCommit),
	})
}
