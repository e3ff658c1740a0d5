package protocol

import "github.com/segue-cluster/segue"

// When the leader fences a dead owner, it knows only the owner's last reported process count. If that count was 0, the
// loss of processes created since would go unreported. An owner that has reported 0 therefore announces its next process:
// it records in the Raft log that the shard is in use, and creates the process only once that entry is applied. See
// docs/internals/failures.md.

// Report returns the process count that this node reports to the leader, including processes that are being created.
// After Report has returned 0, the owner must announce the next process before creating it.
func (r *Replica) Report() int {
	n := r.dir.Len() + len(r.procs)

	for _, p := range r.index.vacant {
		if p.mode == None || (!p.exists && p.idle()) {
			n--
		}
	}

	if r.announcing != 0 { // a report of 0 could reach the leader after the announcement, and cancel it
		return max(n, 1)
	}

	if n == 0 {
		r.inUse = false
	}

	return n
}

// announced reports whether request c may create a process. If the process must be announced first, announced starts an
// announcement unless one is pending, and queues c for [ResumeAnnounced]. The queue has the limits of one mailbox, and c
// is refused if it is full.
func (r *Replica) announced(c *call, out *Effects) bool {
	if !r.cfg.Announces || r.inUse || !r.Owns() {
		return true
	}

	if r.announcing == 0 {
		r.turns++
		r.announcing = r.turns
		out.add(Effect{Kind: EffectAnnounce, Turn: r.announcing})
	}

	bytes := 0
	for _, queued := range r.unannounced {
		bytes += queued.size()
	}

	if limits := r.cfg.Limits(c.addr.Kind); len(r.unannounced) < limits.Mailbox && bytes < limits.MailboxBytes {
		r.unannounced = append(r.unannounced, c)
	} else {
		c.refuse(segue.ErrRetry.Code(), "the first process of the shard is being announced", out)
	}

	return false
}

// Announced records the outcome of an [EffectAnnounce]; done is true if it succeeded. The driver then calls [ResumeAnnounced].
func (r *Replica) Announced(turn uint64, done bool) {
	if r.announcing == turn { // otherwise the shard has changed owners meanwhile
		r.inUse, r.announcing = done, 0
	}
}

// ResumeAnnounced handles the requests that were queued for an announcement, in order. It does nothing while an
// announcement is pending.
func (r *Replica) ResumeAnnounced(at Moment, out *Effects) {
	if r.announcing != 0 {
		return
	}

	queued := r.unannounced
	r.unannounced = nil

	for _, c := range queued {
		switch {
		case c.refuseIfLate(at, out):
		case r.quarantined[c.addr]:
			r.redirect(c, out)
		case !r.inUse:
			c.refuse(segue.ErrRetry.Code(), "failed to announce the first process of the shard", out)
		default:
			r.route(c, at, out)
		}
	}
}

// redirectUnannounced refers the callers that wait for an announcement to the shard's new owner.
func (r *Replica) redirectUnannounced(out *Effects) {
	for _, c := range r.unannounced {
		r.redirect(c, out)
	}

	r.unannounced = nil
}
