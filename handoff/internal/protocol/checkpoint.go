package protocol

import (
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
)

// A Kept is a checkpointed process.
type Kept struct {
	Process segue.Address
	Record  record.Sealed   // without bytes if the process could not be checkpointed and is lost
	Pieces  []record.Sealed // that precede the record
	Idle    time.Duration   // how long it had been unused, 0 if unknown
}

// Holds reports whether the node has the complete shard, should the log name it the owner: it
// is or was the owner, or is the target of a session whose outcome it may not know. Settled is
// true if no work is in progress for any process. Once the driver has stopped and the node has
// no lease, that remains so, and the states include every acknowledged write.
func (r *Replica) Holds() (holds, settled bool) {
	if r.role != Owner && !r.role.target() && !r.role.source() {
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

// Keep calls f for every process that must be checkpointed, with its [EffectFreeze]. For a
// process that runs on a session's target, Record is the newest returned state, without its
// table. An unreadable record is kept unchanged, for another release. The outage in at
// includes the current one, because unanswered clients will retry with the next incarnation.
func (r *Replica) Keep(at Moment, f func(e *Effect)) {
	ExtendRetention(r, at)
	r.expandAll(formPacked)

	for _, p := range r.sorted() {
		if p.disk&passive != 0 { // it is loaded with its shard
			continue
		}

		f(&Effect{
			Kind: EffectFreeze, Shard: r.cfg.Shard, Process: p.addr, Ver: p.ver, Table: p.table.WithLog(at.Now), Exists: p.exists,
			Lost: p.lost || (p.broken != "" && !p.exists), Record: p.newest(),
		})
	}

	for addr, ver := range r.dir.compacted.All() {
		f(&Effect{Kind: EffectFreeze, Shard: r.cfg.Shard, Process: addr, Ver: ver, Exists: true})
	}
}

// Restore installs checkpointed processes, before any request for them can arrive.
func Restore(r *Replica, kept []Kept, at Moment, out *Effects) {
	if r.role != Owner {
		return
	}

	var lost []string

	for i := range kept {
		k := &kept[i]
		if k.Record.Bytes == nil {
			lost = append(lost, k.Process.String())
		} else {
			for _, chunk := range k.Pieces {
				out.add(Effect{Kind: EffectPiece, Process: k.Process, Record: chunk})
			}
		}

		p := r.install(&incoming{addr: k.Process, from: fromCheckpoint, state: k.Record, idle: k.Idle}, at.Now, out)
		r.markDirty(p)
		r.start(p, at, out)
	}

	if len(lost) > 0 {
		out.add(Effect{Kind: EffectLost, Names: lost})
	}
}
