package protocol

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// A Loss is a report of lost processes that the Raft log has not recorded yet.
type Loss struct {
	From  view.Peer // the incarnation that held or wrote the processes
	Names []string  // addresses and descriptions; nil for all processes of From
}

// losses holds the losses of a shard that only this replica knows of. While there are any, no session opens or commits,
// no lost process restarts empty, and checkpoints and the store record them in the shard's coverage.
type losses struct {
	unrecorded []Loss
	unlisted   bool // unknown processes are missing, and the view does not say so yet
	overtaken  bool // an operator accepted losses while the oldest report was in flight, possibly including that one
}

func (l *losses) names() (names []string) {
	for _, loss := range l.unrecorded {
		if loss.Names == nil {
			names = append(names, string(coverage.NotReceived))
		}

		names = append(names, loss.Names...)
	}

	return names
}

func (l *losses) nameSet() (set map[string]bool) {
	for _, name := range l.names() {
		insert(&set, name, true)
	}

	return set
}

// holdBack reports whether p must wait until the Raft log has recorded a loss, because p is lost or has an outdated state.
func (l *losses) holdBack(p *process) bool {
	return slices.ContainsFunc(l.unrecorded, func(loss Loss) bool { return p.lost || slices.Contains(loss.Names, p.addr.String()) })
}

// InheritLosses gives a shard the unrecorded losses of a quarantined process that is about to [Replica.Rejoin] it.
func (r *Replica) InheritLosses(apart *Replica, out *Effects) {
	for _, loss := range apart.losses.unrecorded {
		r.lose(loss.From, loss.Names, out)
	}
}

// lossy reports whether an absent process may have been lost.
func (r *Replica) lossy() bool { return r.view.Lossy || r.losses.unlisted }

// cameWithLoss reports whether the Raft log has recorded a loss of unknown processes for the last change of owner. An
// earlier loss does not count: a new loss needs its own record, or the former owner would delete its copy.
func (r *Replica) cameWithLoss() bool { return r.view.Lossy && !r.lostEarlier }

// lose reports the named processes as lost, except those whose report is already pending.
func (r *Replica) lose(holder view.Peer, names []string, out *Effects) {
	pending := r.losses.nameSet()

	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return pending[name] })
	if len(names) > 0 {
		r.report(Loss{From: holder, Names: names}, out)
	}
}

// Lose reports that this node has given up the state of a process.
func (r *Replica) Lose(addr segue.Address, out *Effects) {
	r.lose(r.cfg.Self, []string{addr.String()}, out)
}

func (r *Replica) report(l Loss, out *Effects) {
	r.losses.unlisted = r.losses.unlisted || l.Names == nil || coverage.Unlisted(l.Names)
	out.add(Effect{Kind: EffectLost, Session: r.session.ID, Names: l.Names})

	if r.confirmsLosses {
		r.losses.unrecorded = append(slices.Clip(r.losses.unrecorded), l)
		r.disk.covered = summary{}
	}
}

// ConfirmLosses makes a new replica keep each loss until [Replica.Recorded] is called for it.
func (r *Replica) ConfirmLosses() { r.confirmsLosses = true }

// Unrecorded returns the oldest loss that the log lacks, if there is one.
func (r *Replica) Unrecorded() (Loss, bool) {
	if len(r.losses.unrecorded) == 0 {
		return Loss{}, false
	}

	return r.losses.unrecorded[0], true
}

// Recorded tells the replica that the Raft log has recorded the loss that [Replica.Unrecorded] returns.
func (r *Replica) Recorded(at Moment, out *Effects) {
	if r.losses.overtaken { // report the loss again, or its processes would stay refused with no record left to accept
		r.losses.overtaken = false

		return
	}

	r.losses.unrecorded = r.losses.unrecorded[1:]
	r.disk.covered = summary{}

	if len(r.losses.unrecorded) > 0 {
		return
	}

	r.losses = losses{unlisted: r.losses.unlisted && !r.view.Lossy}

	if r.admission.awaiting {
		r.endLoad(at, out)
	}

	r.settleAll(at, out)
	r.propose(out)
}

// followLosses handles the losses that a log entry has recorded or accepted.
func (r *Replica) followLosses(former *view.View, at Moment, out *Effects) {
	if (r.view.Lossy && !former.Lossy) || r.view.Lost > former.Lost {
		r.losses.unlisted, r.lostEarlier = false, false
	} else if r.view.Owner != former.Owner {
		r.lostEarlier = r.view.Lossy
	}

	if r.view.Unaccepted != former.Unaccepted || r.view.Lost != former.Lost {
		r.disk.covered = summary{} // the stored coverage must show that the copy is later than the loss
	}

	// The first view of a quarantined process repeats the last acceptance of its home shard.
	if r.view.Accepted > former.Accepted && (!r.cfg.Apart || former.Process != segue.Address{}) {
		r.acceptLosses(at, out)
	}
}

// acceptLosses lets the next message to a lost process create it again. It skips the unrecorded losses, which the
// operator cannot have seen.
func (r *Replica) acceptLosses(at Moment, out *Effects) {
	unseen := r.losses.nameSet()
	r.losses.overtaken = len(unseen) > 0
	r.losses.unlisted = r.losses.unlisted && ((!r.confirmsLosses && r.cfg.Storage == nil) || len(unseen) > 0)

	for _, p := range r.sorted() {
		if p.lost && (p.work == workLoad || unseen[p.addr.String()]) {
			continue
		}

		lost := p.lost
		p.lost, p.accepted = false, p.mode == Mirror

		if lost && p.mode == Local {
			r.forgetLoss(p, out)
			r.start(p, at, out)
		}
	}
}

// forgetLoss replaces the records in the host and the store that say that p is lost.
func (r *Replica) forgetLoss(p *process, out *Effects) {
	if !p.exists && p.turn == 0 {
		out.add(Effect{Kind: EffectDrop, Process: p.addr})
	}

	r.markDirty(p)
}

// markLost creates an owner's entry for a lost process. The entry refuses calls until the loss is accepted.
func (r *Replica) markLost(addr segue.Address) *process {
	p := r.enlist(&process{addr: addr, mode: Local, lost: true})
	r.markDirty(p)

	if r.persists() && r.disk.loading == 0 { // store the entry together with any marker that declares the shard complete
		r.persistExistence(p)
	}

	return p
}
