package autorollout

import (
	"slices"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/shard/rights"
)

// Actor is the name that is recorded as the initiator of automatic rollouts.
const Actor = "auto-rollout"

// A Policy holds the settings of automatic rollouts.
type Policy struct {
	Stages    []uint8
	StageTime time.Duration
	Bake      time.Duration // 0 for no bake
	Gates     []string
	// RequireData keeps the last stage from starting while the gates have judged no entry point.
	RequireData bool
}

// Request returns the rollout to a release. If that is the release which the last rollout
// replaced, and the replacement still owns shards, it is an undo: the release is known to work, so there are no
// gates, waits or bake.
func Request(t *ownership.Table, release string, p Policy) rollout.Request {
	r := rollout.Request{To: release, Actor: Actor, Reason: "release " + release + " joined", StageTime: rollout.MaxStageTime}

	if undone := undoable(t, release); undone != nil && rollout.ShareOf(t, lastEffective(t).To).At > 0 {
		r.Undoes, p = undone.Revision, Policy{Stages: []uint8{100}}
	} else {
		// The orchestrator will stop the old nodes, so no process may stay behind on them.
		r.Budget = ownership.Budget{Set: true, Abort: true}
	}

	r.Auto = ownership.Automatic{Revision: t.NextRevision(), Replicas: countReplicas(t, release), StageTime: p.StageTime.Milliseconds()}
	r.ID = r.Auto.RequestID(release)
	r.Bake = p.Bake.Milliseconds()
	r.Gates = p.Gates
	r.Stages = stages(p.Stages, hosts(t, release), r.Auto.Replicas)

	return r
}

// countReplicas returns how many nodes a release is expected to get. The nodes of a replaced release are not added to those
// of its successor. Otherwise a full set of new nodes would look like half of one, and turn ready before the bake period.
func countReplicas(t *ownership.Table, release string) int {
	replaced := map[string]bool{}

	for i := range t.Rollouts {
		if ro := &t.Rollouts[i]; ro.Phase == ownership.Completed {
			replaced[ro.From] = true
			replaced[ro.To] = false
		}
	}

	sets := map[string]int{} // by replaced release; all other nodes are under ""
	largest := 1

	for _, id := range placement.Eligible(t,
		func(m *ownership.Member) bool { return m.Release != release && !t.Profiles[m.Node].Unproven() }) {
		set := t.Members[id].Release
		if !replaced[set] {
			set = ""
		}

		sets[set]++
		largest = max(largest, sets[set])
	}

	return largest
}

// aloneRequest returns the rollout of a release whose source has no running node. After a planned stop it serves only to run the hooks
// and to record the deployment. Otherwise the release must survive a stage.
func aloneRequest(t *ownership.Table, release, source string, p Policy) rollout.Request {
	r := Request(t, release, Policy{Stages: []uint8{100}})
	r.Stages = []uint8{100}
	r.Reason = "release " + release + " started on stored state"

	switch last := lastEffective(t); {
	case last != nil && last.From == release && last.To == source && last.Undoes == 0:
		r.Undoes = last.Revision
	case expected(t, rights.Read(t), source):
		p.Gates = slices.DeleteFunc(slices.Clone(p.Gates), func(text string) bool { return text == admin.GateAnswers })
		p.Stages, p.Bake = []uint8{99, 100}, 0
		r = Request(t, release, p)
		r.Stages, r.Urgent = p.Stages, true
		r.Reason = ownership.WithNotCompared(r.Reason, "release "+source+" did not answer")
	default:
		r.Reason = ownership.WithNotCompared(r.Reason, "release "+source+" was stopped")
	}

	r.From = source

	return r
}

// capacity returns the percentage of all shards that some new nodes can hold without being
// fuller than the nodes that they replace.
func capacity(nodes, replicas int) int { return min(100, 100*nodes/replicas) }

// stages returns the configured stages, plus one at the [capacity] of each number of new nodes from nodes to
// replicas-1. Each new node thus takes its share before an old one stops, which keeps the remaining old nodes from
// filling up.
func stages(configured []uint8, nodes, replicas int) []uint8 {
	list := slices.Clone(configured)

	for n := nodes; n < replicas; n++ {
		list = append(list, uint8(max(1, capacity(n, replicas))))
	}

	slices.Sort(list)

	return slices.Compact(list)
}
