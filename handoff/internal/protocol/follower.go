package protocol

import (
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
)

// A follower is an owner's record of a node that stores the outcome of each turn: its mirror, or the
// learner, which is the target of a pairing and becomes the mirror at the commit. An owner has both
// only while it replaces its mirror. A reply leaves when every follower has its version.
type follower struct {
	link   segue.SessionID // the session whose stream leads to the follower; 0 if there is none
	synced bool            // its confirmations count: it has stored all that preceded them
	lost   bool            // it gets no updates, and replies wait until the log has removed it

	// copies is nil unless the entries of the processes hold the progress of the other follower.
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

// mirrored reports whether this node owns the shard and has a mirror.
func (r *Replica) mirrored() bool { return r.mirror.link != 0 }

// trackMirror makes or drops the record of the mirror, as the log says.
func (r *Replica) trackMirror() {
	if !r.owner() {
		r.mirror = follower{}
	} else if r.mirror.link != r.view.MirrorSession {
		r.mirror = follower{link: r.view.MirrorSession}
	}
}

// followers returns the followers of p, the mirror first. Either may be nil.
func (r *Replica) followers(p *process) (list [2]*follower) {
	if p.mode == Local && r.mirrored() {
		list[0] = &r.mirror
	}

	if p.mode == Local && p.paired && r.holds(rulePairFollows) {
		list[1] = &r.source.learner
	}

	return list
}

// followed reports whether another node stores the turns of p, and may continue it.
func (r *Replica) followed(p *process) bool { return r.followers(p) != [2]*follower{} }

// confirmed reports whether every follower has a version of p. Version 0 needs no update.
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
func NeedsConfirm(r *Replica, k frame.FrameKind) bool {
	if r.pairing() {
		return k == frame.KindMirror || k == frame.KindFlip || k == frame.KindTake
	}

	return r.mirrored() && (k == frame.KindMirror || k == frame.KindClose)
}

// update sends the state after a turn to a follower, in that node's format.
func (r *Replica) update(f *follower, p *process, c *call, res *Ran, out *Effects) {
	if f.link == c.standby { // it may have become the mirror during the turn
		res = res.forStandby()
	}

	if res.Record.Bytes != nil {
		f.setProgress(p, f.progress(p).confirmed, res.Record.Hash)
		out.send(&frame.Frame{
			Kind: frame.KindMirror, Shard: r.cfg.Shard, Session: f.link, Process: p.addr, Reply: res.kept(), Ver: p.ver,
			Record: res.Record, Exists: res.Exists, Request: record.Request{Client: c.req.Client, N: c.req.N},
		})

		return
	}

	if reason := fmt.Sprintf("%s cannot be mirrored: %s", p.addr, res.Failed); f == &r.mirror {
		r.loseMirror(reason, out)
	} else {
		f.lost = true
		Abort(r, f.link, reason, false, p.addr, out)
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

// loseMirror proposes the end of the mirror. Replies that wait for it now wait for that entry,
// because the mirror may take over until then.
func (r *Replica) loseMirror(reason string, out *Effects) {
	if r.mirror.lost {
		return
	}

	r.mirror.lost = true
	out.add(Effect{Kind: EffectOutOfSync, Session: r.mirror.link, Detail: reason})

	if r.role == Opening || (r.role == Flipping && r.source.local > 0) {
		r.Retreat(r.session.ID, reason, false, out) // that ends the mirror as well
	}
}
