package autorollout

import (
	"slices"
	"time"

	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/cluster/placement"
	"github.com/segue-cluster/segue/cluster/rollout"
)

// Actor is the actor of automatic rollouts in the ledger.
const Actor = "auto-rollout"

// A Policy holds the settings of automatic rollouts.
type Policy struct {
	Stages    []uint8
	StageTime time.Duration
	Bake      time.Duration // 0: no mirrors
	Gates     []string
}

// Request returns the rollout to a release. If that is the release which the last rollout
// replaced, it is an undo: the release is known to work, so there are no gates, waits or bake.
func Request(t *ownership.Table, release string, p Policy) rollout.Request {
	replicas := len(placement.Eligible(t, func(m *ownership.Member) bool {
		return m.Release != release && !t.Profiles[m.Node].Unproven()
	}))
	r := rollout.Request{To: release, Actor: Actor, Reason: "release " + release + " joined", StageTime: rollout.MaxStageTime}

	if undone := undoable(t, release); undone != nil && rollout.ShareOf(t, lastEffective(t).To).At > 0 {
		r.Undoes, p = undone.Revision, Policy{Stages: []uint8{100}}
	} else {
		// The orchestrator will stop the old nodes, so no process may stay behind on them.
		r.Budget = ownership.Budget{Set: true, Abort: true}
	}

	auto := rollout.Automatic{Revision: t.NextRevision(), Replicas: max(replicas, 1), StageTime: p.StageTime.Milliseconds()}
	r.ID = auto.RequestID(release)
	r.Bake = p.Bake.Milliseconds()
	r.Gates = p.Gates
	r.Stages = stages(p.Stages, hosts(t, release), auto.Replicas)

	return r
}

// coldRequest returns the rollout of a release that replaces a stored one. It only runs the hooks
// and enters the ledger: there is nothing to compare with or to go back to.
func coldRequest(t *ownership.Table, release, stored string) rollout.Request {
	r := Request(t, release, Policy{Stages: []uint8{100}})
	r.From = stored
	r.Stages = []uint8{100}
	r.Reason = "release " + release + " started on stored state"

	if last := lastEffective(t); last != nil && last.From == release && last.To == stored && last.Undoes == 0 {
		r.Undoes = last.Revision
	}

	return r
}

// capacity returns the percentage of all shards that some new nodes can hold without being
// fuller than the nodes that they replace.
func capacity(nodes, replicas int) int { return min(100, 100*nodes/replicas) }

// stages adds a stage for the capacity after each node that has yet to join. Each new node thus
// takes its share before an old one stops, which keeps the remaining old nodes from filling up.
func stages(configured []uint8, nodes, replicas int) []uint8 {
	list := slices.Clone(configured)

	for n := nodes; n < replicas; n++ {
		list = append(list, uint8(max(1, capacity(n, replicas))))
	}

	slices.Sort(list)

	return slices.Compact(list)
}
