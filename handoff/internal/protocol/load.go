package protocol

import (
	"maps"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// acquire loads a shard that came without a session.
func (r *Replica) acquire() {
	switch {
	case r.cfg.Storage == nil:
	case !r.cfg.Apart:
		r.load(r.disk.former)
	case len(r.procs) == 0:
		r.disk.complete = true
		r.loadProcess(r.disk.apart)
	default: // the process was just quarantined here, and is already in memory
		r.disk.complete = true
		r.write(Write{Op: WriteClaim})
	}
}

func (r *Replica) load(from view.Peer) {
	r.turns++
	r.disk.loading = r.turns
	r.admission.shut = true
	r.disk.covered = summary{}
	r.disk.complete = false
	r.disk.lag = lagNone
	r.write(Write{Op: WriteLoad, Turn: r.turns, From: from, Keep: r.apartProcesses(), wait: waitShard})
}

// loadProcess reads one process from the store. Meanwhile a placeholder entry runs no turns, and may pass to
// another replica if a quarantine begins or ends.
func (r *Replica) loadProcess(addr segue.Address) *process {
	p := r.enlist(&process{addr: addr, mode: Local})
	r.begin(p, workLoad)
	r.write(Write{Op: WriteLoad, Process: addr, Turn: p.turn, From: r.disk.former, wait: waitShard})

	return p
}

func (r *Replica) apartProcesses() []segue.Address {
	return slices.SortedFunc(maps.Keys(r.quarantined), func(a, b segue.Address) int { return strings.Compare(a.String(), b.String()) })
}

// Loaded handles the outcome of a [WriteLoad]. The address is the write's Process, which is zero for a whole
// shard.
func (r *Replica) Loaded(addr segue.Address, l *Loaded, at Moment, out *Effects) {
	if addr != (segue.Address{}) {
		r.loadedProcess(addr, l, at, out)

		return
	}

	if r.disk.loading != l.Turn {
		return
	}

	r.probeLoaded(l)

	r.position = r.position.Latest(l.Coverage.Position)

	// The store may have a process that the memory has dropped. The census stays, so an audit still reports the drop.
	r.disk.current = r.disk.current && r.accounted()

	var damaged []string

	whole := l.Marker == MarkerComplete && !l.Rewound
	if r.disk.current && !whole {
		damaged = r.reconcile(l, at, out)
	} else {
		damaged = r.reviveAll(l, at, out)
	}

	verdict := r.judgeLoaded(l, damaged)
	r.noteResumption(l, &verdict)
	r.admission.deferred = coverage.Verdict{}
	r.enforce(&verdict, r.FormerOwner(), out)

	r.disk.current = false
	r.disk.complete = whole

	if l.Unsynced && r.disk.lag == lagNone {
		r.disk.lag = lagStale
	}

	// Writing to the store before the log has the losses could erase their only evidence.
	r.admission.awaiting = len(r.losses.unrecorded) > 0
	if !r.admission.awaiting {
		r.endLoad(at, out)
	}
}

// endLoad opens a shard that was read from the store and judged.
func (r *Replica) endLoad(at Moment, out *Effects) {
	r.disk.loading = 0
	r.admission = admission{}
	r.audit(out)

	if !r.disk.complete && len(r.disk.saving) > 0 {
		r.write(Write{Op: WriteIncomplete})
	}

	r.repair(at, out)
	r.completeAsOwner(at, out)
	r.settleAll(at, out)
}

// reviveAll installs the loaded processes, and returns the names of those whose stored state is incomplete.
func (r *Replica) reviveAll(l *Loaded, at Moment, out *Effects) (lost []string) {
	for i := range l.Processes {
		s := &l.Processes[i]
		if p := r.procs[s.Process]; !r.quarantined[s.Process] && (p == nil || p.lost) && !r.revive(s, at, out) {
			lost = append(lost, s.Process.String())
		}
	}

	return lost
}

func (r *Replica) loadedProcess(addr segue.Address, l *Loaded, at Moment, out *Effects) {
	placeholder := r.end(addr, l.Turn, workLoad)
	if placeholder == nil {
		return
	}

	for i := range l.Processes {
		l.Processes[i].Dormant = false // do not leave the process passive: the code below needs its entry
	}

	stated, name := l.Coverage, []string{addr.String()}

	// A placeholder is marked as lost if another copy has shown that the process existed.
	if (placeholder.lost || l.Rewound) && len(l.Processes) == 0 {
		stated.Lacks = name
	}

	if (len(l.Processes) > 0 && !r.revive(&l.Processes[0], at, out)) || l.Rewound {
		stated.Lost = name
	}

	if r.cfg.Apart && r.view.Lossy { // the log already has its loss
		stated = coverage.Coverage{}
	}

	verdict := r.judge(&stated, l.found())
	r.enforce(&verdict, r.FormerOwner(), out)

	p := r.procs[addr]
	p.listed = placeholder.listed

	if len(l.Processes) == 0 && r.lossy() && r.role.source() { // a session keeps the entry, which must not look like a new process
		p.lost = true
	}

	if placeholder.wantCutover {
		r.freeze(p, out)
	}

	r.start(p, at, out)
	r.collect(p)
}

// revive installs a loaded process, and reports whether the store had its whole state.
func (r *Replica) revive(s *Stored, at Moment, out *Effects) bool {
	delete(r.disk.saving, s.Process)

	if r.leavePassive(s, at) {
		return true
	}

	p := r.install(s.incoming(fromLoad), at.Now, out)
	if !p.lost && (s.Outdated || s.Gap || r.durability(p) == Volatile) {
		r.markDirty(p)
	}

	return s.Record.Bytes != nil && !s.Gap
}

func (r *Replica) reportStored(lost []string, out *Effects) { r.lose(r.FormerOwner(), lost, out) }
