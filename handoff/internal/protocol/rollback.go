package protocol

import (
	"slices"

	"github.com/segue-cluster/segue"
)

// A panic leaves a state that may be half changed. If the host cannot roll it back within the turn,
// the process is damaged: while another node or the store may have its last version, it runs no
// handler and is neither sent nor stored. See docs/internals/failures.md#handler-panics.

// RollbackTimer names the turn that runs no handler and restores a damaged process from a copy of its present
// version. The host reports that turn as a refusal, so the version stays the same, and sets [Ran].Damaged if the
// rollback failed.
const RollbackTimer = "\x00rollback"

// damage is the progress of a rollback.
type damage uint8

const (
	intact         damage = iota
	rollbackDue           // a rollback is needed or in progress
	rollbackFailed        // the next request or session makes it due again
)

// recallable reports whether another node holds the present version of p, from which p can be restored after a
// panic. That node is a mirror or standby or, if this node is the target of a swap, the source.
func (r *Replica) recallable(p *process) bool {
	return r.followed(p) || (p.mode == Exec && r.target.upToDate && r.holds(rulePanicKeepsMirror))
}

// refused handles a turn that the host reported as refused, which leaves the version unchanged. It reports whether
// the call may be recycled.
func (r *Replica) refused(p *process, c *call, res *Ran, at Moment, out *Effects) bool {
	switch {
	case c.timer == RollbackTimer:
		r.rolledBack(p, res.Damaged, out)

		return true
	case res.Damaged && r.holds(ruleDamageWaits):
		p.damage = rollbackDue
	}

	if res.Failed == "" {
		return r.deliver(p, heldReply{call: c, refusal: res.Refusal, detail: res.Detail, ver: p.ver}, at, out)
	}

	// The handler panicked in a turn that began while this node was a session's target. Whichever node owns the
	// shard after the session runs the request again.
	if len(c.waiters) > 0 {
		p.queue = slices.Insert(p.queue, 0, c)
	}

	if p.mode == Exec {
		r.nack(p, res.Failed, out)
		p.unchanged = r.holds(rulePanicKeepsMirror)
	}

	return false
}

// rollBack continues the rollback of a damaged process. It reports false if no copy is left, so that
// the process stays poisoned.
func (r *Replica) rollBack(p *process, at Moment, out *Effects) bool {
	runsHere := p.mode == Local || (p.mode == Exec && !p.nacked)

	switch {
	case p.turn != 0, !runsHere, r.disk.loading != 0:
	case len(p.queue) > 0 && p.queue[0].ignoresState() && r.mayStart(p, at):
		r.runOnDamaged(p, at, out)
	case r.recallable(p):
		if p.damage == rollbackDue {
			r.run(p, &call{addr: p.addr, timer: RollbackTimer}, at, out)
		}
	case r.durability(p) != Volatile:
		r.begin(p, workLoad)
		r.write(Write{Op: WriteLoad, Process: p.addr, Ver: p.ver, Turn: p.turn, Reload: true})
	default:
		p.damage = intact

		return false
	}

	return true
}

// ignoresState reports whether a request is an operator's, which shows or replaces a state in any condition.
func (c *call) ignoresState() bool {
	return c.timer == "" && (c.req.Body.Resets() || !c.req.Body.NeedsState())
}

// runOnDamaged starts an operator's request, unless the reply table answers it.
func (r *Replica) runOnDamaged(p *process, at Moment, out *Effects) {
	c := p.next()
	if c.req.N != 0 && r.answered(p, c, at, r.cfg.Limits(p.addr.Kind), out) {
		r.start(p, at, out)
	} else {
		r.run(p, c, at, out)
	}
}

// rolledBack handles the outcome of a [RollbackTimer]. After a failure, callers retry and timers wait.
func (r *Replica) rolledBack(p *process, failed bool, out *Effects) {
	if !failed {
		p.damage = intact

		return
	}

	p.damage = rollbackFailed

	var operators, timers []*call

	for _, c := range p.queue {
		switch {
		case c.timer != "":
			timers = append(timers, c)
		case c.ignoresState():
			operators = append(operators, c)
		default:
			c.refuse(segue.ErrRetry.Code(), p.addr.String()+" waits to be restored from its mirror after a handler panic", out)
		}
	}

	p.queue = slices.Concat(operators, timers)
}

// enqueue adds a request to the mailbox of a process that runs here.
func (r *Replica) enqueue(p *process, c *call, at Moment, out *Effects) {
	c.began = at.Now
	p.queue = append(p.queue, c)
	p.damage = min(p.damage, rollbackDue)
	r.start(p, at, out)
}

// reloaded continues a damaged process from its stored state, or leaves it poisoned if the store has none, or
// has lost writes of it.
//
// The stored state can lack the last turns, if this node had not been able to store them yet. Their replies are
// either still held, or were sent without waiting for the store because the kind is [Async].
func (r *Replica) reloaded(damaged *process, l *Loaded, at Moment, out *Effects) {
	p := damaged
	p.damage = intact

	switch {
	case len(l.Processes) == 0 || l.Processes[0].Record.Bytes == nil:
	case p.lacksConfirmedWrites(&l.Processes[0]):
		r.markDirty(p)
	default:
		out.add(Effect{Kind: EffectDrop, Process: p.addr})
		r.revive(&l.Processes[0], at, out)

		p = r.procs[p.addr]
		p.queue, p.lingering = damaged.queue, damaged.lingering
		p.listed, p.wantCutover = damaged.listed, damaged.wantCutover

		if damaged.disk&rewound != 0 { // the rewind may have followed the read
			r.markDirty(p)
			p.disk |= rewound
		}

		r.releaseReloaded(p, damaged, at, out)
		r.changed(p)
	}

	r.completeAsOwner(at, out)
	r.resume(p, at, out)
}

// lacksConfirmedWrites reports whether s is older than p because of a rewind, which the node may not have noticed
// yet.
func (p *process) lacksConfirmedWrites(s *Stored) bool {
	return s.Record.Ver < p.ver && (p.disk&dirty == 0 || p.disk&rewound != 0)
}

// releaseReloaded answers the held requests of a process that was reloaded, and reports the loss of async writes.
func (r *Replica) releaseReloaded(p, former *process, at Moment, out *Effects) {
	for _, u := range former.held() {
		if u.refusal == "" && u.ver > p.ver {
			u.call.refuse(segue.ErrOutcomeUnknown.Code(), "a later turn panicked before this one was stored", out)
		} else {
			u.ver = min(u.ver, p.ver)
			r.deliver(p, u, at, out)
		}
	}

	if p.ver < former.ver && r.durability(p) == Async {
		r.reportStored([]string{"(possibly: the last async writes of " + p.addr.String() + ")"}, out)
	}
}
