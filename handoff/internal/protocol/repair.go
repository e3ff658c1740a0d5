package protocol

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// A store that was restored or failed over can lack writes that it had confirmed. The owner then repairs the
// shard: it writes every process in memory again, deletes the stored processes that have ended, and reports the
// possible loss of passive ones, which were only in the store. See docs/internals/durability.md.

// passiveInRewind describes a loss whose process addresses are unknown.
const passiveInRewind = "(possibly: passive processes that had ended and started again before the store went back in time)"

// Rewound reports that the store has lost writes to the shard. An owner repairs the shard once no session is open.
// A node that is about to become the owner repairs it when it does.
func (r *Replica) Rewound(at Moment, out *Effects) {
	if !r.Owns() && !r.role.target() && !r.disk.private {
		return
	}

	r.disk.rewound = true

	if r.persists() && !r.cfg.Apart && r.disk.loading == 0 {
		r.write(Write{Op: WriteIncomplete})
	}

	if r.role.source() {
		r.Retreat(r.session.ID, "the store went back in time", false, out)
	}

	r.repair(at, out)
}

// Incomplete reports whether an owner has yet to read its shard, or to write all of it.
func (r *Replica) Incomplete() bool {
	return r.Owns() && (r.disk.rewound || r.disk.loading != 0 || !r.disk.complete)
}

// repair starts a pending repair, if this node is the owner and no session or load is in progress.
func (r *Replica) repair(at Moment, out *Effects) {
	if !r.disk.rewound || r.role != Owner || r.disk.loading != 0 {
		return
	}

	r.disk.rewound, r.disk.former = false, view.Peer{}
	r.expandAll(formCompacted | formPacked)
	r.probeRepair()

	for _, p := range r.procs {
		if p.disk&passive == 0 && p.work != workLoad {
			r.markDirty(p)
		}
	}

	if r.cfg.Apart {
		r.settleAll(at, out)

		return
	}

	r.write(Write{Op: WriteIncomplete})
	r.load(r.cfg.Self)
	r.disk.current = true
}

// reconcile compares a stored copy that lacks writes with the complete one in memory. It returns
// what is lost, because it was only in the store.
func (r *Replica) reconcile(l *Loaded, at Moment, out *Effects) (lost []string) {
	stored := make(map[segue.Address]*Stored, len(l.Processes))

	for i := range l.Processes {
		s := &l.Processes[i]
		if !r.Knows(s.Process) {
			r.write(Write{Op: WriteDelete, Process: s.Process, Trim: true})
		} else if s.Record.Bytes != nil {
			stored[s.Process] = s
		}
	}

	r.passive.fetch = 0
	r.expandAll(formPassive)

	unproven := false

	for _, p := range r.sorted() {
		switch s := stored[p.addr]; {
		case p.disk&passive == 0:
		case s != nil && s.Record.Ver == p.ver:
			// Equal versions prove nothing: a recreated process counts from 1 again, so the stored state may be
			// that of an earlier process at the same address.
			unproven = true
		default:
			lost = append(lost, p.addr.String())
			r.regress(p, s, at, out)
		}
	}

	if unproven {
		lost = slices.Insert(lost, 0, passiveInRewind)
	}

	return lost
}

// regress continues a passive process from an older stored state, or as lost if s is nil. The process keeps its
// version number, because its mirror would ignore updates with lower ones.
func (r *Replica) regress(p *process, s *Stored, at Moment, out *Effects) {
	p.turn, p.work = 0, workNone // a pending fetch is obsolete

	if s == nil {
		r.losePassive(p, out)
		r.markDirty(p)

		return
	}

	r.markDirty(p)
	r.reactivate(s, at, out)
}
