package protocol

import (
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
)

// A follower is an owner's record of a node that stores the outcome of each turn: its mirror, or the learner,
// which is the target of a pairing and becomes the mirror at the commit. An owner has both only while it replaces
// its mirror. A reply is sent once every follower has confirmed the version of the state that the reply reflects.
type follower struct {
	link   segue.SessionID // the session whose stream leads to the follower; 0 if there is none
	synced bool            // it has the initial copies on which updates build, so its confirmations count
	lost   bool            // it gets no updates, and replies wait until the log has removed it

	disputed bool // the mirror's copy differs from the owner's, and the mismatch has been reported

	// copies holds a standby's progress. It is nil for other followers, whose progress is in the process entries.
	// Those have room for only one follower, which is the old mirror while a standby exists.
	copies map[segue.Address]progress
}

// progress is what a follower has of one process.
type progress struct {
	confirmed uint64       // it has every version up to this one
	hash      segue.Digest // of the last record that was sent
}

func (f *follower) inSync() bool { return f.synced && !f.lost }

func (f *follower) progress(p *process) progress {
	if f.copies != nil {
		return f.copies[p.addr]
	}

	return progress{p.confirmed, p.flip}
}

func (f *follower) setProgress(p *process, confirmed uint64, hash segue.Digest) {
	if f.copies != nil {
		f.copies[p.addr] = progress{confirmed, hash}
	} else {
		p.confirmed, p.flip = confirmed, hash
	}
}

// Mirrored reports whether this node owns the shard and has a mirror.
func (r *Replica) Mirrored() bool { return r.mirror.link != 0 }

// trackMirror makes or drops the record of the mirror, as the log says.
func (r *Replica) trackMirror() {
	if !r.Owns() {
		r.mirror = follower{}
	} else if r.mirror.link != r.view.MirrorSession {
		r.mirror = follower{link: r.view.MirrorSession}
	}
}

// followers returns the followers of p, the mirror first. Either may be nil.
func (r *Replica) followers(p *process) (list [2]*follower) {
	if p.mode == Local && r.Mirrored() {
		list[0] = &r.mirror
	}

	if p.mode == Local && p.paired && r.holds(rulePairFollows) {
		list[1] = &r.source.learner
	}

	return list
}

// followed reports whether another node stores the turns of p, and may continue it.
func (r *Replica) followed(p *process) bool { return r.followers(p) != [2]*follower{} }

// confirmed reports whether every follower has version ver of p. Version 0 precedes the first write, and needs no
// confirmation.
func (r *Replica) confirmed(p *process, ver uint64) bool {
	for _, f := range r.followers(p) {
		switch {
		case f == nil, ver == 0, f.synced && ver <= f.progress(p).confirmed:
		case f.lost && !r.holds(ruleMirrorInOwnLog), f.copies != nil && !r.holds(ruleStandbyConfirms):
		default:
			return false
		}
	}

	return true
}

// NeedsConfirm reports whether a follower has to confirm a frame of a kind.
func (r *Replica) NeedsConfirm(k frame.FrameKind) bool {
	if r.pairing() {
		return k == frame.KindMirror || k == frame.KindFlip || k == frame.KindTake
	}

	return r.Mirrored() && (k == frame.KindMirror || k == frame.KindClose)
}

// update sends the state after a turn to a follower, in that node's format.
func (r *Replica) update(f *follower, p *process, c *call, res *Ran, out *Effects) {
	if f.link == c.standby { // f was the standby when the turn began, even if it is the mirror by now
		res = res.forStandby()
	}

	if res.Record.Bytes != nil {
		f.setProgress(p, f.progress(p).confirmed, res.Record.Hash)
		out.send(&frame.Frame{
			Kind: frame.KindMirror, Shard: r.cfg.Shard, Session: f.link, Process: p.addr, Reply: res.kept(), Ver: p.ver,
			Record: res.Record, Exists: res.Exists, Request: record.Request{Client: c.req.Client, N: c.req.N}, Position: r.position,
		})

		return
	}

	if reason := fmt.Sprintf("%s cannot be mirrored: %s", p.addr, res.Failed); f == &r.mirror {
		r.loseMirror(reason, out)
	} else {
		f.lost = true
		r.Abort(f.link, reason, false, p.addr, out)
	}
}

// confirmFromFollower releases the replies that waited for a CONFIRM.
func (r *Replica) confirmFromFollower(confirm *frame.Frame, at Moment, out *Effects) {
	f := &r.mirror
	if confirm.Session != f.link {
		f = &r.source.learner
	}

	switch p := r.procs[confirm.Process]; {
	case f.link == 0 || f.link != confirm.Session:
	case confirm.Process == (segue.Address{}): // confirms everything sent before the Commit
		f.synced = true
		r.settleAll(at, out)
	case p != nil:
		r.confirm(f, p, confirm.Ver, at, out)
	}
}

// confirm notes that a follower has a version of p.
func (r *Replica) confirm(f *follower, p *process, ver uint64, at Moment, out *Effects) {
	has := f.progress(p)
	f.setProgress(p, max(has.confirmed, ver), has.hash)

	if f != &r.mirror && p.paired && r.source.acknowledge(p) {
		r.propose(out)
	}

	r.settle(p, at, out)
}

// loseMirror proposes removing the mirror. Unconfirmed replies now wait until the Raft log has the removal,
// because until then the mirror could take over without their writes.
func (r *Replica) loseMirror(reason string, out *Effects) {
	if r.mirror.lost {
		return
	}

	r.mirror.lost = true
	out.add(Effect{Kind: EffectOutOfSync, Session: r.mirror.link, Detail: reason})

	if r.role == Opening || (r.role == Flipping && r.source.local > 0) {
		r.Retreat(r.session.ID, reason, false, out) // aborting the session also removes the mirror
	}
}
