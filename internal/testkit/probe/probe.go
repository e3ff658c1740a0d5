// Package probe tells a simulation by which way state enters service, so that it can count the ways and inject a
// fault at that moment. Without an observer, a probe costs one atomic load. No probe affects the code that it is in.
package probe

import (
	"sync/atomic"

	"github.com/segue-cluster/segue"
)

// A Way is a path by which a shard or a process enters service on a node.
type Way string

// The ways into service.
const (
	Commit             Way = "commit"
	TargetRecovery     Way = "recovery by a target"
	Mirror             Way = "mirror"
	Standby            Way = "standby"
	FirstPlacement     Way = "first placement"
	Reassignment       Way = "reassignment"
	Checkpoint         Way = "checkpoint"
	OwnDisk            Way = "own disk"
	FormerMirror       Way = "former mirror's disk"
	SharedStore        Way = "shared store"
	QuarantineBegins   Way = "quarantine begins"
	QuarantineRestarts Way = "quarantine restarts"
	QuarantineEnds     Way = "quarantine ends"
	Abort              Way = "abort"
	PassiveFetch       Way = "passive fetch"
	RewindRepair       Way = "rewind repair"
)

// An Observer is called under the lock of a shard, so it must not block.
type Observer func(way Way, node segue.NodeID)

var observer atomic.Pointer[Observer]

// Observe passes the probes of all nodes in this program to f, until stop is called.
func Observe(f Observer) (stop func()) {
	observer.Store(&f)

	return func() { observer.Store(nil) }
}

// Reached reports that a node is taking a way into service.
func Reached(way Way, node segue.NodeID) {
	if f := observer.Load(); f != nil {
		(*f)(way, node)
	}
}
