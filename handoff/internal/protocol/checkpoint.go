package protocol

import (
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/byaddress"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// A Kept is a checkpointed process.
type Kept struct {
	Process segue.Address
	Record  record.Sealed   // without bytes if the process could not be checkpointed and is lost
	Pieces  []record.Sealed // the chunks on which Record builds
	Idle    time.Duration   // how long it had been unused, 0 if unknown
}

// Holds reports whether the shard belongs in this node's checkpoint: the node has a copy, as its owner or
// mirror, or as the source or target of a session. Settled is true if the host has no work in progress for any
// process. Once the driver has stopped and the node has no lease, a settled replica stays settled, and its states
// include every acknowledged write.
func (r *Replica) Holds() (holds, settled bool) {
	if r.role == Idle || r.role == Forwarding {
		return false, false
	}

	return true, !slices.ContainsFunc(r.sorted(), func(p *process) bool { return p.turn != 0 })
}

// Working returns the processes whose state is in use by the host, in no order.
func (r *Replica) Working() []segue.Address {
	var list []segue.Address

	for _, p := range r.procs {
		if p.turn != 0 && p.work != workFetch {
			list = append(list, p.addr)
		}
	}

	return list
}

// Keep calls f with an [EffectFreeze] for every process that must be checkpointed. For a delegated process, Record
// is the newest state that the target sent back, without a reply table. An unreadable record is kept unchanged,
// for another release. The caller must include the current period without a lease in at.Outage, which extends the
// life of request IDs: clients that got no answer meanwhile will retry after the restart.
func (r *Replica) Keep(at Moment, f func(e *Effect)) {
	r.ExtendRetention(at)
	r.expandAll(formPacked)

	for _, p := range r.sorted() {
		if p.disk&passive != 0 { // a passive process is in the store, and needs no checkpoint
			continue
		}

		f(&Effect{
			Kind: EffectFreeze, Shard: r.cfg.Shard, Process: p.addr, Ver: p.ver, Table: p.table.WithLog(at.Now), Exists: p.exists,
			Lost: p.lost || (p.broken != "" && !p.exists), Record: p.newest(),
		})
	}

	for addr, ver := range byaddress.All(r.dir.compacted) {
		f(&Effect{Kind: EffectFreeze, Shard: r.cfg.Shard, Process: addr, Ver: ver, Exists: true})
	}
}

// KeptCoverage returns the coverage of the processes that [Replica.Keep] lists. Its Keys include the ended and lost
// processes, and exclude the passive ones.
func (r *Replica) KeptCoverage() coverage.Coverage {
	c := r.stated()
	c.Mirror, c.Index = r.role == Mirroring, r.currentAt()

	if r.role != Owner {
		c.Session = max(r.view.LastSession, r.session.ID)
	}

	for addr := range r.dir.passive.All() {
		c.Keys.Remove(addr)
	}

	for addr, p := range r.procs {
		if !p.exists {
			c.Keys.Add(addr)
			c.Ended = append(c.Ended, addr.String())
		}

		if p.disk&passive != 0 {
			c.Keys.Remove(addr)
		}
	}

	return c
}

// Saved is a checkpointed shard.
type Saved struct {
	Processes []Kept
	Coverage  coverage.Coverage
	Unused    bool // the log shows that the shard has never held a process
}

// Restore is like [Replica.Applied] for a log entry that gives this node a shard from its checkpoint. The argument saved
// may be nil.
func (r *Replica) Restore(v view.View, saved *Saved, at Moment, out *Effects) {
	r.admission.saved = saved
	r.Applied(v, at, out)

	if r.admission.saved != nil && r.role == Owner { // this node already owned the shard, so Applied did not restore it
		r.restore(at, out)
	}

	r.admission.saved = nil
}

// restore installs the checkpointed processes and admits the shard.
func (r *Replica) restore(at Moment, out *Effects) {
	var found coverage.Found

	stated := r.admission.saved.Coverage
	stated.Lacks = slices.Clone(stated.Lacks)
	r.position = r.position.Latest(stated.Position)
	ended := slices.Sorted(slices.Values(stated.Ended))

	if stated.Session != 0 && r.view.LastSession > stated.Session && r.view.Recovered {
		stated.Unlisted = coverage.NotReceived // the node inherited the shard as the target of a session that it never saw
	}

	for i := range r.admission.saved.Processes {
		k := &r.admission.saved.Processes[i]
		found.Keys.Add(k.Process)

		if k.Record.Bytes == nil {
			stated.Lacks = append(stated.Lacks, k.Process.String())

			continue
		}

		for _, chunk := range k.Pieces {
			out.add(Effect{Kind: EffectPiece, Process: k.Process, Record: chunk})
		}

		p := r.install(&incoming{addr: k.Process, from: fromCheckpoint, state: k.Record, idle: k.Idle}, at.Now, out)
		r.markDirty(p)

		if p.exists || p.lost || p.broken != "" || stated.Keys.Count == 0 {
			continue
		}

		if _, rightly := slices.BinarySearch(ended, k.Process.String()); !rightly { // a live process was saved without its state
			stated.Lacks = append(stated.Lacks, k.Process.String())
		}
	}

	verdict := r.judge(&stated, found)
	r.admission.saved = nil
	r.admit(&verdict, r.FormerOwner(), out)
	r.settleAll(at, out)
}
