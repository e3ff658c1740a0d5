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
	Pieces  []record.Sealed // the chunks on which Record builds
	Idle    time.Duration   // how long it had been unused, 0 if unknown
}

// Holds reports whether the shard belongs in this node's checkpoint: the node is its owner, or the source or
// target of a session that may leave it as the owner. Settled is true if the host has no work in progress for any
// process. Once the driver has stopped and the node has no lease, a settled replica stays settled, and its states
// include every acknowledged write.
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

// Keep calls f with an [EffectFreeze] for every process that must be checkpointed. For a delegated process, Record
// is the newest state that the target sent back, without a reply table. An unreadable record is kept unchanged,
// for another release. The caller must include the current period without a lease in at.Outage, which extends the
// life of request IDs: clients that got no answer meanwhile will retry after the restart.
func (r *Replica) Keep(at Moment, f func(e *Effect)) {
	ExtendRetention(r, at)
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
