package protocol

import (
	"github.com/segue-cluster/segue/internal/shard/view"
	"github.com/segue-cluster/segue/internal/testkit/probe"
)

// The methods in this file tell the simulation by which path state enters service. They only read the replica.

func (r *Replica) probeIf(taken bool, way probe.Way) {
	if taken {
		probe.Reached(way, r.cfg.Self.Node)
	}
}

// probeApplied is called when the replica has a new view, and has not acted on it yet.
func (r *Replica) probeApplied(former *view.View) {
	if !r.Owns() {
		return
	}

	fresh := r.role == Idle || r.role == Forwarding

	switch {
	case r.cfg.Apart:
		r.probeIf(fresh && len(r.procs) > 0, probe.QuarantineBegins)
		r.probeIf(fresh && len(r.procs) == 0, probe.QuarantineRestarts)
	case fresh:
		r.probeIf(former.Owner == view.Peer{} && !r.view.Lossy, probe.FirstPlacement)
		r.probeIf(r.view.Lost > former.Lost, probe.Reassignment)
	case r.role.target():
		r.probeIf(!r.view.Recovered, probe.Commit)
		r.probeIf(r.view.Recovered && !r.target.upToDate, probe.TargetRecovery)
		r.probeIf(r.view.Recovered && r.target.upToDate, probe.Mirror)
	case r.role == Mirroring:
		r.probeIf(!r.Unlogged(), probe.Mirror)
		r.probeIf(r.MayAdopt(), probe.Standby)
	}
}

// probeLoaded is called when a whole shard has been read from the store.
func (r *Replica) probeLoaded(l *Loaded) {
	if len(l.Processes) == 0 || r.disk.current {
		return
	}

	own := r.FormerOwner().Node == r.cfg.Self.Node

	r.probeIf(r.shared(), probe.SharedStore)
	r.probeIf(!r.shared() && own, probe.OwnDisk)
	r.probeIf(!r.shared() && !own, probe.FormerMirror)
}

func (r *Replica) probeInstall(from origin) {
	r.probeIf(from == fromCheckpoint && !r.cfg.Apart, probe.Checkpoint)
	r.probeIf(from == fromFetch, probe.PassiveFetch)
}

func (r *Replica) probeAdoption() { r.probeIf(true, probe.Standby) }
func (r *Replica) probeAbort()    { r.probeIf(!r.cfg.Apart && !r.session.Pair, probe.Abort) }
func (r *Replica) probeRepair()   { r.probeIf(!r.cfg.Apart, probe.RewindRepair) }
func (r *Replica) probeRejoin()   { r.probeIf(r.Owns(), probe.QuarantineEnds) }
