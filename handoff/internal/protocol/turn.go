package protocol

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/text/wiretext"
	"github.com/segue-cluster/segue/internal/wire"
)

// enqueue adds a request to the mailbox of a process that runs here.
func (r *Replica) enqueue(p *process, c *call, at Moment, out *Effects) {
	c.began = at.Now
	p.queue = append(p.queue, c)
	r.start(p, at, out)
}

// start gives the host the next request of a process, if it is idle and may run here.
func (r *Replica) start(p *process, at Moment, out *Effects) {
	if p.disk&dirty != 0 && r.save(p, at, out) {
		return
	}

	for skipped := 0; p.turn == 0 && len(p.queue) > 0; {
		if !r.mayStart(p, at) || p.awaitsProcessor(at.Now) || r.refusesWrite(p, p.queue[0], at) || r.postpone(p, out) {
			return
		}

		c := p.next()

		switch {
		case c.refuseIfLate(at, out):
			skipped++
			p.preferNewest(skipped, at)

			continue
		case p.broken != "" && c.req.Body.Resets(), p.lost && r.recreates(c):
			p.lost, p.broken = false, "" // this request recreates the process
			p.queue = slices.Insert(p.queue, 0, c)

			continue
		case p.lost && !c.req.Body.Recovers():
			c.refuse(segue.ErrProcessLost.Code(), p.addr.String()+" was lost with a previous owner", out)

			continue
		case p.broken != "" && c.req.Body.NeedsState():
			c.refuse(segue.ErrPoisoned.Code(), wiretext.Parked(p.addr)+p.broken+"; "+wiretext.ParkedAdvice, out)

			continue
		case c.req.N != 0 && r.answered(p, c, at, r.cfg.Limits(p.addr.Kind), out):
			continue // answered while it waited
		}

		r.run(p, c, at, out)
	}
}

// postpone starts any work that must precede the next turn of a process, and reports whether there was some.
func (r *Replica) postpone(p *process, out *Effects) bool {
	switch {
	case p.disk&passive != 0:
		r.fetch(p)
	case r.isBornUnlisted(p):
		r.freeze(p, out)
	default:
		return false
	}

	return true
}

// run gives the host a turn.
func (r *Replica) run(p *process, c *call, at Moment, out *Effects) {
	store, queued := r.durability(p) != Volatile, c.began

	r.begin(p, workTurn)
	r.index.beginTurn(p)
	p.running, p.block = c, 0
	c.began, c.whole = at.Now, store && p.mode == Local && p.disk&dirty != 0
	r.list(p, out) // before any caller learns that the process exists
	out.add(Effect{
		Kind: EffectRun, Process: p.addr, Turn: p.turn, Request: &c.req, Timer: c.timer, Mode: p.mode, Ver: p.ver,
		Exists: p.exists, Seal: p.mode == Exec || r.followed(p), Copying: r.Unlogged() && !p.paired, Standby: r.standbyFor(p, c),
		Issued: cmp.Or(queued, at.Now) - c.req.Age, Expires: c.deadline(), Store: store, Whole: c.whole,
		Link: r.linkOf(p), Lost: p.lost || (!p.exists && p.ver == 0 && r.lossy()),
	})
}

// mayStart reports whether turns of a process may be started here and now.
func (r *Replica) mayStart(p *process, at Moment) bool {
	switch p.mode {
	case Local:
		swapping := r.role == Flipping && (p.wantCutover || r.pausedAfterHang(p))

		unrecorded := len(r.losses.unrecorded) > 0 && r.losses.holdBack(p)

		return r.serves(at) && !r.admission.shut && !unrecorded && !swapping && (!at.Full || !r.followed(p))
	case Exec:
		return !p.nacked && !at.Full
	case None, Delegated, Mirror:
	}

	return false
}

// Ran is the outcome of a turn.
type Ran struct {
	Reply record.Reply
	// Kept is the reply body for the source or the mirror to cache, if that node's release cannot read Reply.Body.
	Kept *record.Body
	// Refusal: the request was not run, or was undone, and why. Nothing has changed.
	Refusal segue.Code
	Detail  string
	// Noop marks a turn that changed nothing and is left out of the statistics, such as a maintenance turn of the
	// host that had nothing to do.
	Noop bool
	// Exists: the process has a state after the turn. It is ignored after a read.
	Exists bool
	// Lingers: the process has ended, and the host is still cleaning up. It does not move to
	// another node, which could create it again, before [Replica.Released].
	Lingers bool
	// Record is the state after a numbered turn, if the effect asked for it.
	Record record.Sealed
	// Failed is why the resulting state cannot be sent to the other node. On a target, the
	// process returns to the source with its state from before the turn; an owner drops its
	// mirror.
	Failed string
	// Standby has Record, Kept and Failed for the standby, if the effect named one.
	Standby *Ran
	// Stored is the record for the store, if the effect asked for one and Record cannot be used for that. Unstored
	// is the error if no record for the store could be encoded.
	Stored   record.Sealed
	Unstored string
	// Took is set by [Replica.Ran] to the duration of the turn, from dispatch to outcome.
	Took time.Duration
}

// changed reports a new state of a process to the host.
func (r *Replica) changed(p *process) {
	if r.cfg.Changed != nil {
		r.cfg.Changed(p.addr, p.ver)
	}
}

// kept returns the reply as the source or the mirror is to remember it.
func (r *Ran) kept() record.Reply {
	reply := r.Reply
	if r.Kept != nil {
		reply.Body = *r.Kept
	}

	return reply
}

// forStandby returns the outcome with the record and the cached reply in the standby's format.
func (r *Ran) forStandby() *Ran {
	res := *r
	res.Record, res.Kept = record.Sealed{}, nil

	if s := r.Standby; s != nil {
		res.Record = s.Record
		res.Kept = s.Kept
		res.Failed = s.Failed
	}

	return &res
}

// Ran reports the outcome of the turn that [EffectRun] started. It is ignored if the process
// has since been dropped.
func (r *Replica) Ran(addr segue.Address, turn uint64, res *Ran, at Moment, out *Effects) {
	p := r.end(addr, turn, workTurn)
	if p == nil {
		return
	}

	c := p.running
	p.running = nil

	if res.Lingers {
		p.lingering++
	}

	res.Took = time.Duration(at.Now - c.began)

	if r.cfg.Turned != nil && !res.Noop {
		r.cfg.Turned(res.Took, cmp.Or(res.Refusal, res.Reply.Code))
	}

	// A service's error text can have any length, and is sent to other nodes and cached.
	res.Detail = frame.Clip(res.Detail)
	if res.Reply.Detail != "" {
		res.Reply.Detail = wire.Clip(res.Reply.Detail, max(r.cfg.Limits(addr.Kind).LaneReplies, frame.MaxText))
	}

	if c.timer == SaveTimer && res.Refusal != "" {
		r.disk.fail(p)
	}

	var over bool
	if res.Refusal != "" {
		over = r.deliver(p, heldReply{call: c, refusal: res.Refusal, detail: res.Detail, ver: p.ver}, at, out)
	} else {
		over = r.ran(p, c, res, at, out)
	}

	if c.numbered() && p.mode == Local && !res.Noop && res.Refusal == "" {
		r.changed(p)
	}

	if c.whole || p.disk&unstorable != 0 {
		r.saved(p, at, out)
	}

	if over {
		r.recycle(c)
	}

	r.unlist(p, out)
	r.resume(p, at, out)
}

// resume continues with p after a turn: with its cutover if that is due, or else its next request.
func (r *Replica) resume(p *process, at Moment, out *Effects) {
	if p.wantCutover && p.turn == 0 {
		p.wantCutover = false

		p.refuseLate(at, out)
		r.freeze(p, out)
	}

	r.start(p, at, out)
	r.collect(p)
}

// ran records and distributes the outcome of a turn. It reports whether the call may be recycled.
func (r *Replica) ran(p *process, c *call, res *Ran, at Moment, out *Effects) bool {
	existed := p.exists

	if c.numbered() { // a read is neither mirrored nor stored, so it must not end a process
		r.setExists(p, res.Exists)
		p.ver++
		r.position = r.position.Next(r.view.Epoch)
	}

	if (p.lost || p.broken != "") && c.req.Body.Repairs() {
		p.lost, p.broken = false, ""
	}

	if c.req.N != 0 {
		record.Stamp(&res.Reply, c.req.Digest)

		e := record.Entry{Client: c.req.Client, N: c.req.N, Ver: p.ver, At: at.Now, Reply: res.Reply}
		e.Reply.Body.Value = nil // the bytes are enough for a retry
		p.table.Put(e, r.cfg.Limits(p.addr.Kind))
	}

	if r.cfg.Storage != nil && c.numbered() {
		r.persistTurn(p, c, res, existed, at)
	}

	switch {
	case p.mode == Exec && res.Failed != "":
		if len(c.waiters) > 0 {
			p.queue = slices.Insert(p.queue, 0, c) // it stays unanswered for now; the reply table keeps it from running here again
		}

		r.nack(p, res.Failed, out)
	case p.mode == Exec:
		r.result(p, c, res, out)
	default:
		for _, f := range r.followers(p) {
			if f != nil && !f.lost && c.numbered() {
				r.update(f, p, c, res, out)
			}
		}

		// If the lease has expired, the reply waits for its renewal. It is never sent if the node is fenced.
		return r.deliver(p, heldReply{call: c, reply: res.Reply, ver: p.ver}, at, out)
	}

	return false
}

// rosters reports whether the target must know that p exists, to report it if this node dies.
func (r *Replica) rosters(p *process) bool {
	return p.mode == Local && !p.paired && r.role.source() && r.role != Opening // in role Opening, the roster has not been sent yet
}

// isBornUnlisted reports whether the next request may create a process that is not on the target's roster. If this
// node created it and crashed before the roster update (a BIRTH frame) arrived, the target would not report the
// loss. The request therefore waits for the cutover or the end of the session.
func (r *Replica) isBornUnlisted(p *process) bool {
	return !p.exists && !p.listed && p.queue[0].req.N != 0 && r.rosters(p) && !r.followed(p)
}

// list adds p to the target's roster before a turn that may create it.
func (r *Replica) list(p *process, out *Effects) {
	if !p.listed && r.rosters(p) {
		p.listed = true
		r.send(frame.Frame{Kind: frame.KindBirth, Process: p.addr}, out)
	}
}

// unlist removes an ended process from the target's roster.
func (r *Replica) unlist(p *process, out *Effects) {
	if p.listed && !p.exists && !p.lost && r.rosters(p) {
		p.listed = false
		r.send(frame.Frame{Kind: frame.KindDeath, Process: p.addr, Ver: p.ver}, out)
	}
}

// collect removes the entry of a process that has neither a state nor cached replies.
func (r *Replica) collect(p *process) {
	if !p.forgotten() || (p.disk&(dirty|unstorable) == dirty && p.mode == Local) {
		return
	}

	// The entry must stay during a session, whose counters include it. It must also stay while a mirror remembers
	// its version: a new process at this address would restart at version 1, and the mirror would ignore its
	// updates.
	free := r.role == Owner || r.role == Opening
	if (p.mode == Local && free && (p.ver == 0 || !r.Mirrored())) || (p.mode == Mirror && p.ver == 0) || p.mode == None {
		r.discard(p)
	}
}

// reply sends a reply to every caller of a request.
func (r *Replica) reply(p *process, c *call, reply record.Reply, ver uint64, out *Effects) {
	token, told := cmp.Or(c.token, r.view.Token()), reply.Body

	for _, a := range c.waiters {
		reply.Body = told
		if c.req.Client.Once() && r.cfg.Retell != nil {
			reply.Body = r.convertReply(p.addr.Kind, &a, told)
		}

		switch {
		case a.ticket != 0:
			out.add(Effect{Kind: EffectReply, Ticket: a.ticket, Process: p.addr, Token: token, Reply: reply, Ver: ver})
		case a.number != 0:
			kind := frame.KindFinal
			if p.mode == Exec {
				kind = frame.KindResult // a duplicate: the state was sent before
			}

			r.send(frame.Frame{
				Kind: kind, Shard: a.shard, Session: a.session, Process: p.addr, Call: a.number, Reply: reply, Token: token, Ver: ver,
			}, out)
		}
	}
}

// convertReply returns the body of a reply as its waiter can read it.
func (r *Replica) convertReply(kind string, a *waiter, b record.Body) record.Body {
	r.cfg.Retell(kind, a.codec, a.want, &b)

	return b
}

// refuse tells every caller of a request that it was not run.
func (c *call) refuse(code segue.Code, detail string, out *Effects) {
	for _, a := range c.waiters {
		switch {
		case a.ticket != 0:
			out.add(Effect{Kind: EffectRefuse, Ticket: a.ticket, Process: c.addr, Refusal: code, Detail: detail})
		case a.number != 0:
			a.refuse(c.addr, code, detail, out)
		}
	}
}

// refuseIfLate refuses a queued request whose deadline has passed or whose callers have left, and reports whether it did.
func (c *call) refuseIfLate(at Moment, out *Effects) bool {
	if c.withdrawn() {
		c.refuse(segue.ErrRetry.Code(), c.addr.String()+": the request was withdrawn while it was queued", out)

		return true
	}

	late := c.late(at.Now)
	if late {
		c.refuse(segue.ErrDeadline.Code(), fmt.Sprintf("%s: the deadline expired while the request was queued", c.addr), out)
	}

	return late
}

// redirect refers every caller of a request to the owner.
func (r *Replica) redirect(c *call, out *Effects) {
	for _, a := range c.waiters {
		switch {
		case a.ticket != 0:
			out.add(Effect{Kind: EffectRedirect, Ticket: a.ticket})
		case a.number != 0:
			a.refuse(c.addr, segue.ErrNotOwner.Code(), fmt.Sprintf("shard %d is owned by node %s", r.cfg.Shard, r.view.Owner.Node), out)
		}
	}
}

// send puts a frame on the stream of the session.
func (r *Replica) send(f frame.Frame, out *Effects) {
	if f.Session == 0 {
		f.Shard, f.Session = r.cfg.Shard, r.session.ID
	}

	out.send(&f)
}

// refuse answers a forwarded request that was not run.
func (w *waiter) refuse(addr segue.Address, code segue.Code, detail string, out *Effects) {
	out.send(&frame.Frame{
		Kind:    frame.KindFinal,
		Shard:   w.shard,
		Session: w.session,
		Process: addr,
		Call:    w.number,
		Refusal: code,
		Detail:  detail,
	})
}
