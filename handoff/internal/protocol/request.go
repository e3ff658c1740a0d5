package protocol

import (
	"cmp"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
)

// deliver sends a reply, or holds it for the lease or a follower. It reports whether it was sent.
func (r *Replica) deliver(p *process, u heldReply, at Moment, out *Effects) bool {
	switch {
	case p.disk&unstorable != 0:
		u.call.refuse(segue.ErrStorage.Code(), unstorableDetail(p), out)
	case !r.mayDeliver(p, &u, at):
		u.call.token = cmp.Or(u.call.token, r.view.Token())

		if p.unreleased == nil {
			p.unreleased = new([]heldReply)
		}

		*p.unreleased = append(*p.unreleased, u)

		return false
	case u.refusal != "":
		u.call.refuse(u.refusal, u.detail, out)
	default:
		r.reply(p, u.call, u.reply, u.ver, out)
	}

	return true
}

// release sends the held replies that may leave, even if the process was cut over since.
func (r *Replica) release(p *process, at Moment, out *Effects) {
	held := p.held()
	if len(held) == 0 {
		return
	}

	*p.unreleased = held[:0]

	for _, u := range held {
		r.deliver(p, u, at, out)
	}

	clear(held[len(*p.unreleased):])
}

// Request handles a request from a local or remote caller.
func (r *Replica) Request(addr segue.Address, req *record.Request, ticket Ticket, at Moment, out *Effects) {
	c := r.newCall(addr, req, waiter{ticket: ticket, codec: req.Body.Codec, want: req.Want})
	if req.Deadline > 0 {
		c.expires = at.Now + req.Deadline
	}

	r.route(c, at, out)
}

// route accepts or redirects a request, by the replica's role.
func (r *Replica) route(c *call, at Moment, out *Effects) {
	switch {
	case r.role == Idle, r.role.target(), r.pairedMirror():
		r.redirect(c, out)
	case r.role == Owner, r.role == Opening, r.pairing():
		r.accept(c, Local, at, out)
	default:
		// The shard is moving or has moved. A new process is created on the target or, if an abort is proposed,
		// waits for its outcome. If it were created here, the target would lack it.
		r.accept(c, Delegated, at, out)
	}
}

// accept takes a request at the owner or the source. The birth argument is the mode for a new process.
func (r *Replica) accept(c *call, birth Mode, at Moment, out *Effects) {
	p := r.find(c.addr)
	if p == nil {
		r.audit(out)
		p = r.procs[c.addr]
	}

	if code, why := r.unavailable(p, birth, at); why != "" {
		c.refuse(code, why, out)

		return
	}

	if p == nil {
		p = r.birth(c, birth, at, out)
		if p == nil {
			return
		}
	}

	if w := p.waiting(&c.req); w != nil {
		w.join(c, out)

		return
	}

	limits := r.cfg.Limits(c.addr.Kind)
	if c.req.N != 0 && p.disk&passive == 0 && r.answered(p, c, at, limits, out) {
		return
	}

	forward := (p.mode == Delegated && r.role != Aborting) || p.mode == None || p.mode == Mirror

	code, why := p.full(c, limits, at.Now)
	if why == "" && forward && at.Full {
		code, why = segue.ErrMailboxFull.Code(), "too many requests are queued for the shard's new owner"
	}

	switch {
	case why != "":
		c.refuse(code, why, out)
		r.collect(p)
	case !p.exists && c.req.N != 0 && !r.announced(c, out): // it waits until Raft has marked the empty shard as in use
	case r.refusesWrite(p, c, at):
		c.refuse(segue.ErrStorage.Code(), at.Fault, out)
		r.collect(p)
	case forward:
		r.forward(p, c, out)
	default:
		r.enqueue(p, c, at, out)
	}
}

// unavailable says why no request for a process can be taken now, or "". The process may be nil.
func (r *Replica) unavailable(p *process, birth Mode, at Moment) (code segue.Code, why string) {
	loading := r.admission.shut || (p != nil && p.work == workLoad)

	switch {
	case loading && at.Fault != "":
		return segue.ErrStorage.Code(), at.Fault
	case loading:
		return segue.ErrRetry.Code(), "the shard is being read from the store"
	case len(r.losses.unrecorded) > 0 && ((p == nil && r.lossy()) || (p != nil && p.lost)):
		return segue.ErrRetry.Code(), "a loss in the shard is being recorded"
	case !r.serves(at) && ((p == nil && birth == Local) || (p != nil && p.mode == Local)):
		return segue.ErrRetry.Code(), "the owner has no lease"
	}

	return "", ""
}

// maxWaiters limits the callers of one request.
const maxWaiters = 64

// join lets the callers of a retry wait for the answer to c.
func (c *call) join(retry *call, out *Effects) {
	if retry.reused(c.req.Body.Name, c.req.Digest, out) {
		return
	}

	if len(c.waiters) >= maxWaiters {
		retry.refuse(segue.ErrRetry.Code(), fmt.Sprintf("%d other callers are waiting for this request", maxWaiters), out)

		return
	}

	c.waiters = append(c.waiters, retry.waiters...)
}

// reused refuses c if its request ID was already used for a different message, whose reply c would otherwise get.
// The name and digest are those of the earlier message.
func (c *call) reused(name string, digest uint64, out *Effects) bool {
	var before string

	switch {
	case !c.req.Client.Once():
		return false
	case name != "" && name != c.req.Body.Name:
		before = fmt.Sprintf("message %q", name)
	case record.Conflict(digest, c.req.Digest):
		before = "a message with different content"
	default:
		return false
	}

	c.refuse(segue.ErrBadRequest.Code(),
		fmt.Sprintf("%s: this request ID was already used for %s; use a unique ID for each request", c.addr, before), out)

	return true
}

// birth creates the entry of an unknown process, or answers the request and returns nil.
func (r *Replica) birth(c *call, mode Mode, at Moment, out *Effects) *process {
	addr, read := c.addr, c.req.N == 0

	switch {
	case (r.role == Forwarding || r.role == Mirroring) && !read && r.cfg.Announces && !r.inUse:
		r.redirect(c, out) // before its first process, a shard is marked as in use in Raft, which only the owner can do

		return nil
	case r.role == Forwarding:
		return r.put(&process{addr: addr}) // an entry without a state, to track the request while it is forwarded
	case r.role == Mirroring:
		return r.put(&process{addr: addr, mode: Mirror})
	case !r.serves(at) && (read || r.lossy()):
		c.refuse(segue.ErrRetry.Code(), "the owner has no lease", out)

		return nil
	case r.mayBeLost(c, out):
		return nil
	case read:
		c.refuse(segue.ErrNotFound.Code(), addr.String()+" does not exist", out)

		return nil
	case !r.announced(c, out):
		return nil
	}

	// During a session, the new process needs no cutover and counts as active at the target at once: the forwarded
	// request, or the mirror update after it, creates the process there.
	return r.put(&process{addr: addr, mode: mode, paired: r.pairing(), active: mode == Delegated || r.pairing(), lost: r.bornLost(c)})
}

// bornLost reports whether the entry that c creates starts as lost: c restores a possibly lost process from a
// backup. If the host refuses that restore, the requests queued behind it must not start the process empty.
func (r *Replica) bornLost(c *call) bool { return r.lossy() && c.req.Body.Recovers() }

// recreates reports whether a request may start a lost process empty. A backup or restore never does.
func (r *Replica) recreates(c *call) bool {
	body := &c.req.Body

	return body.Resets() || (r.cfg.StartEmpty != nil && r.cfg.StartEmpty(c.addr.Kind) && !body.BacksUp() && !body.Recovers())
}

// mayBeLost refuses a request for an absent process that may have been lost and may not start empty.
func (r *Replica) mayBeLost(c *call, out *Effects) bool {
	if !r.lossy() || c.req.Body.Recovers() || r.recreates(c) {
		return false
	}

	c.refuse(segue.ErrProcessLost.Code(), c.addr.String()+" may have been lost with its shard's previous owner", out)

	return true
}

// answered answers or refuses a numbered request if the reply table decides it.
func (r *Replica) answered(p *process, c *call, at Moment, l *record.Limits, out *Effects) bool {
	verdict, e := p.table.Admit(&c.req, at.Now, l)

	// If p runs on another node, the reply table here lags, and is trusted only to answer duplicates. With a store
	// even those are forwarded, because the cached reply may belong to a write that is not synced yet.
	if (p.mode != Local && p.mode != Exec && (verdict != record.AdmitDuplicate || r.cfg.Storage != nil)) || !r.holds(ruleDeduplicate) {
		return false
	}

	// A new client session beyond the table's limit is refused once the mailbox is half full, to leave room for
	// known clients. A reset is not: it may be the only way to empty the mailbox.
	if verdict == record.AdmitRun && !c.req.Body.Resets() && 2*len(p.queue) > l.Mailbox && p.table.Overflows(c.req.Client, l) {
		verdict = record.AdmitBusy
	}

	switch verdict {
	case record.AdmitRun:
		return false
	case record.AdmitDuplicate:
		if c.reused(e.Reply.Body.Name, record.StampOf(&e.Reply), out) {
			return true
		}

		reply := e.Reply
		if reply.Code == segue.ErrTooLarge.Code() && reply.Detail == "" {
			reply.Detail = p.addr.String() + ": the request already ran, but its reply was evicted from the reply cache"
		}

		r.deliver(p, heldReply{call: c, reply: reply, ver: e.Ver}, at, out)
	case record.AdmitStale:
		c.refuse(segue.ErrBadRequest.Code(), fmt.Sprintf("request %d was superseded by a newer one from the same client", c.req.N), out)
	case record.AdmitGap:
		c.refuse(segue.ErrRetry.Code(), fmt.Sprintf("request %d arrived before an earlier one from the same client", c.req.N), out)
	case record.AdmitBusy:
		c.refuse(segue.ErrBusy.Code(), fmt.Sprintf("%s: too many recent clients or request IDs; see Limits.Lanes and OnceIDs", p.addr), out)
	case record.AdmitUnknown:
		c.refuse(segue.ErrOutcomeUnknown.Code(), "the request is older than the reply cache", out)
	}

	return true
}

// Fire handles a due timer. It has no effect unless the process executes here.
func (r *Replica) Fire(addr segue.Address, timer string, at Moment, out *Effects) {
	p := r.find(addr)
	if p == nil || (p.mode != Local && p.mode != Exec) {
		return
	}

	r.enqueue(p, &call{addr: addr, timer: timer}, at, out)
}
