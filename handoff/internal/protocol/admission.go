package protocol

import (
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// An admission keeps a new owner from serving until [coverage.Admit] has judged its copy. See docs/internals/admission.md.
type admission struct {
	shut bool

	saved    *Saved           // the checkpoint for the log entry that is being applied
	deferred coverage.Verdict // the verdict on the copy in memory, held while the store is read for the missing processes
	awaiting bool             // the load has found a loss, and ends only when the Raft log has recorded it
}

// Admitted reports whether this node owns the shard, has opened it, and knows of no loss in it that is unrecorded or
// unaccepted.
func (r *Replica) Admitted() bool { return r.Opened() && !r.view.Lossy && !r.view.Unaccepted }

// Opened is like [Replica.Admitted], but is also true if the Raft log has recorded losses that are not accepted yet.
func (r *Replica) Opened() bool {
	for _, p := range r.index.vacant {
		if (p.lost && !r.view.Unaccepted) || p.broken != "" || p.work == workLoad {
			return false
		}
	}

	return r.Owns() && r.role != Idle && !r.admission.shut && r.accounted() && !r.losses.unlisted && len(r.losses.unrecorded) == 0
}

// stated returns the coverage of the copy in memory.
func (r *Replica) stated() coverage.Coverage {
	c := coverage.Coverage{
		Keys: r.census, Lacks: slices.Concat(r.apartNames(), r.admission.deferred.Missing),
		Unlisted: r.admission.deferred.Unlisted, Lost: r.losses.names(), Position: r.position,
	}

	if r.disk.apart != (segue.Address{}) {
		c.Process = r.disk.apart.String()
	}

	if r.pairedMirror() && r.target.upToDate { // an owner that does not compare may have committed an incomplete copy
		c.Lacks = append(c.Lacks, r.unreceived()...)
	}

	if (!r.role.target() && r.role != Mirroring) || r.target.upToDate {
		return c
	}

	c.Unrostered = !r.target.rostered

	for _, name := range slices.Sorted(maps.Keys(r.target.roster)) {
		addr, err := segue.ParseAddress(name)
		if p := r.procs[addr]; err == nil && (p == nil || p.work != workActivate) {
			c.Lacks = append(c.Lacks, name)
		}
	}

	for _, p := range r.sorted() {
		if p.nacked && r.view.Divisible && r.holds(ruleGivenBack) {
			c.Rejected = append(c.Rejected, p.addr.String())
		}
	}

	return c
}

// unreceived returns the processes on the roster of which the replica has no record.
func (r *Replica) unreceived() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r.target.roster)), func(name string) bool {
		addr, err := segue.ParseAddress(name)

		return err != nil || r.Knows(addr)
	})
}

func (r *Replica) apartNames() (names []string) {
	for _, addr := range r.apartProcesses() {
		names = append(names, addr.String())
	}

	return names
}

// judge calls [coverage.Admit] with the facts about the shard from this node's Raft log.
func (r *Replica) judge(stated *coverage.Coverage, found coverage.Found) coverage.Verdict {
	// A view.Known of 0 does not always prove that the former owner had no processes. The Raft log has that count only
	// until the heir restarts, and the count omits the entries that mark processes as lost.
	marked := r.view.Recovered && r.view.Unaccepted && !r.view.Lossy && !r.cfg.Apart
	empty := r.view.Known == 0 && (r.admission.saved == nil || r.admission.saved.Unused) && !marked

	return coverage.Admit(coverage.Log{Quarantined: r.apartNames(), Recovered: r.view.Recovered, Empty: empty}, stated, found)
}

// admitSuccessor opens a shard that came without a session: from a checkpoint, from the store, or without any copy.
func (r *Replica) admitSuccessor(former *view.View, at Moment, out *Effects) {
	r.become(Owner)

	stated, held := r.stated(), len(r.procs) > 0 // a process that was just quarantined here is in memory

	r.acquire()

	if r.admission.saved != nil {
		r.restore(at, out)

		return
	}

	// The leader gives away a shard without a copy only if it is empty, or with a loss record.
	switch {
	case held:
	case r.view.Known > 0, former.Session.To == r.cfg.Self && !r.view.Recovered && !r.cameWithLoss():
		stated.Unlisted = coverage.NotReceived
	case r.view.Unaccepted && !r.view.Lossy && !r.cfg.Apart: // the marks of the lost processes died with the owner
		stated.Unlisted = coverage.Unmarked
	}

	v := r.judge(&stated, coverage.Found{Keys: r.recount()})
	r.admit(&v, r.FormerOwner(), out)
	r.settleAll(at, out)
}

// admit applies a verdict on the copy in memory, and is the only way to open the shard without a load. During a load, the
// verdict is deferred, because the store may have the processes that are missing from memory.
func (r *Replica) admit(v *coverage.Verdict, holder view.Peer, out *Effects) {
	if v.Outcome == coverage.Wait {
		return
	}

	if v.Outcome == coverage.Lose {
		r.census = r.recount()
	}

	switch p := r.procs[r.disk.apart]; {
	case r.disk.loading != 0:
		r.dropMissing(v.Missing, out)
		r.admission.deferred = coverage.Verdict{Missing: v.Missing, Unlisted: v.Unlisted}
		r.lose(holder, v.Lost, out)

		return
	case p != nil && p.work == workLoad:
		p.lost = len(v.Missing) > 0 // the load clears this flag if the store has the process
		r.lose(holder, v.Lost, out)
	default:
		r.enforce(v, holder, out)
	}

	r.admission.shut = false

	// A quarantined process that was taken over from a dead owner cannot rejoin its home shard until its fate is reported.
	if r.view.Recovered && r.view.Process != (segue.Address{}) && !r.view.Lossy && len(r.losses.unrecorded) == 0 {
		r.report(Loss{From: holder, Names: []string{}}, out)
	}
}

// enforce marks the missing processes as lost, and reports every loss that the log lacks.
func (r *Replica) enforce(v *coverage.Verdict, holder view.Peer, out *Effects) {
	for _, addr := range r.dropMissing(v.Missing, out) {
		r.markLost(addr)
	}

	if v.Unlisted == coverage.NotReceived && r.view.Known > 0 { // the loss record will count all processes of the dead owner
		r.report(Loss{From: holder}, out)

		return
	}

	all := *v

	for _, p := range r.index.vacant {
		if p.lost && p.work != workLoad && r.view.Lossless { // the node that marked p as lost did not get to report it
			all.Lost = append(slices.Clip(all.Lost), p.addr.String())
		}
	}

	r.lose(holder, all.Names(), out)
}

// dropMissing removes any copies of missing processes, which may be stale, and returns the addresses.
func (r *Replica) dropMissing(names []string, out *Effects) (missing []segue.Address) {
	for _, name := range names {
		addr, err := segue.ParseAddress(name)
		if err != nil {
			continue // no call can reach it, and the loss record names it
		}

		if r.procs[addr] != nil || r.cfg.Apart {
			out.add(Effect{Kind: EffectDrop, Process: addr})
			r.delist(addr)
			delete(r.disk.saving, addr)
		}

		missing = append(missing, addr)
	}

	return missing
}
