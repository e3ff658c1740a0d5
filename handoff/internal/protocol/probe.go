package protocol

import (
	"github.com/segue-cluster/segue/internal/shard/view"
	"github.com/segue-cluster/segue/internal/testkit/probe"
)

// The functions in this file tell the simulation by which path state enters service. They only read the replica.

func probeIf(r *Replica, taken bool, way probe.Way) {
	if taken {
		probe.Reached(way, r.cfg.Self.Node)
	}
}

// probeApplied is called when the replica has a new view, and has not acted on it yet.
func probeApplied(r *Replica, former *view.View) {
	if !r.owner() {
		return
	}

	fresh := r.role == Idle || r.role == Forwarding

	switch {
	case r.cfg.Apart:
		probeIf(r, fresh && len(r.procs) > 0, probe.QuarantineBegins)
		probeIf(r, fresh && len(r.procs) == 0, probe.QuarantineRestarts)
	case fresh:
		probeIf(r, former.Owner == view.Peer{} && !r.view.Lossy, probe.FirstPlacement)
		probeIf(r, r.view.Lost > former.Lost, probe.Reassignment)
	case r.role.target():
		probeIf(r, !r.view.Recovered, probe.Commit)
		probeIf(r, r.view.Recovered && !r.target.upToDate, probe.TargetRecovery)
		probeIf(r, r.view.Recovered && r.target.upToDate, probe.Mirror)
	case r.role == Mirroring:
		probeIf(r, !r.unlogged(), probe.Mirror)
		probeIf(r, MayAdopt(r), probe.Standby)
	}
}

// probeLoaded is called when a whole shard has been read from the store.
func probeLoaded(r *Replica, l *Loaded) {
	if len(l.Processes) == 0 || r.disk.current {
		return
	}

	own := FormerOwner(r).Node == r.cfg.Self.Node

	probeIf(r, r.shared(), probe.SharedStore)
	probeIf(r, !r.shared() && own, probe.OwnDisk)
	probeIf(r, !r.shared() && !own, probe.FormerMirror)
}

func probeInstall(r *Replica, from origin) {
	probeIf(r, from == fromCheckpoint && !r.cfg.Apart, probe.Checkpoint)
	probeIf(r, from == fromFetch, probe.PassiveFetch)
}

func probeAdoption(r *Replica) { probeIf(r, true, probe.Standby) }
func probeAbort(r *Replica)    { probeIf(r, !r.cfg.Apart && !r.session.Pair, probe.Abort) }
func probeRepair(r *Replica)   { probeIf(r, !r.cfg.Apart, probe.RewindRepair) }
func probeRejoin(r *Replica)   { probeIf(r, r.owner(), probe.QuarantineEnds) }
