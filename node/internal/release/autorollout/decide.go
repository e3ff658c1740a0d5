package autorollout

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/shard/rights"
	"github.com/segue-cluster/segue/node/internal/core/readiness"
	"github.com/segue-cluster/segue/node/internal/release/approval"
	"github.com/segue-cluster/segue/node/internal/release/hooks"
)

// A View is the input of [Decide]: the cluster as one node sees it.
type View struct {
	Table     *ownership.Table // with the profiles of the nodes that placement avoids, if the leader reports them
	Self      segue.NodeID
	Policy    Policy
	Judgement rollout.Judgement
	// Judged is set if the gates of the active rollout have judged an entry point, and Visited if clients use the old release's routes.
	Judged, Visited bool
	// Settled is the latest rollout that had ended when the node joined, 0 for none.
	Settled segue.Revision
	// MissingVoter names a voter that has not answered since the node joined, if there is one.
	MissingVoter string
	// InPhase is how long the node has seen the current phase and stage of the active rollout,
	// and Observed how much of the rollout the Judgement covers.
	InPhase, Observed time.Duration
	// Unchanged is how long the node has seen the same source release, either running or not.
	Unchanged time.Duration
}

// patience is how long a release waits for the approved one to answer. It then goes on trial without the comparison.
const patience = 2 * time.Minute

// profileDelay is how long it may take until this node sees that another one, which has just joined, is waiting too.
const profileDelay = 3 * time.Second

// An Action is what a node should do next.
type Action uint8

// The actions. A node that is ready starts or supersedes a rollout only if its release holds state.
const (
	Wait      Action = iota
	Start            // start a rollout to the node's release; see [Request]
	Supersede        // end the active rollout, which targets another release
	NextStage        // advance the active rollout, which targets the node's release
)

// A Decision is the result of [Decide].
type Decision struct {
	Hold   readiness.Hold // zero if the node may turn ready
	Action Action
}

func hold(action Action, format string, args ...any) Decision {
	return Decision{Hold: readiness.Hold{Reason: fmt.Sprintf(format, args...)}, Action: action}
}

func reject(format string, args ...any) Decision {
	return Decision{Hold: readiness.Hold{Reason: fmt.Sprintf(format, args...), Rejected: true}}
}

// Decide returns whether a node may turn ready and what it should do for its release.
func Decide(v *View) Decision {
	d := v.decide()
	if d.Hold.Reason == "" && v.endangersQuorum() {
		return hold(d.Action, "waiting for voter %s to respond or to be replaced", v.MissingVoter)
	}

	return d
}

func (v *View) decide() Decision {
	t, self := v.Table, v.Table.Members[v.Self]
	record := rights.Read(t)
	own := record.Of(&self)
	active, busy := t.Active()

	switch {
	case busy && active.Target() == self.Release && own.Ready:
		return Decision{Action: v.follow(active, record).Action}
	case busy && active.Target() == self.Release:
		return v.follow(active, record)
	case own.Ready && !own.Allowed && v.failingOver(self.Release):
		return hold(Wait, "waiting for the shards of a crashed node of release %s to fail over", self.Release)
	case own.Ready:
		// After an undo, stay unready while a hook is due. Otherwise the orchestrator could stop the last node of
		// the undone release before that node has run its after_rollback hook.
		if last := lastEffective(t); last != nil && last.Undoes != 0 && last.Revision > v.Settled {
			return Decision{Hold: readiness.Hold{Reason: hooks.Busy(t)}}
		}

		return Decision{}
	case own.Standing == admin.Rejected:
		return reject("%s", approval.Explain(t, &own.Verdict))
	}

	if finalized := finalizedSince(t, self.Release); finalized != nil {
		return reject("hook after_finalize of rollout %d may have removed what release %s needs; "+
			"stop this node, or return to the release with: %s", finalized.Revision, self.Release, wayBack(t, self.Release))
	}

	return v.begin(record, &own.Verdict)
}

// failingOver reports whether this node joined in its release's extended trial, and a shard is about to fail
// over, or all have. Until the crashed nodes are known, a crash of the whole release cannot be told from that of one node.
func (v *View) failingOver(release string) bool {
	t := v.Table

	ro, extended := placement.ExtendedTrial(t)
	if !extended || ro.To != release || ro.Revision > v.Settled {
		return false
	}

	orphaned := func(s ownership.Shard) bool {
		return !t.Live(s.Owner, s.OwnerInc) && (s.Mirror.Session != 0 || !t.Awaited(s.Owner))
	}

	return slices.ContainsFunc(t.Shards, orphaned) || (placement.FailedOver(t, ro) == len(t.Shards) && rollout.CanFallBack(t, ro))
}

// wayBack returns the command by which an operator returns to a replaced release.
func wayBack(t *ownership.Table, release string) string {
	if last := lastEffective(t); last != nil && last.From == release {
		return "segue rollout undo"
	}

	return "segue rollout start --to " + release
}

// begin decides for an unjudged release, whose last rollout may have been interrupted.
func (v *View) begin(record *rights.Record, verdict *notes.Verdict) Decision {
	t, self := v.Table, v.Table.Members[v.Self]
	release, source := self.Release, record.Source(self.Release)
	active, busy := t.Active()
	attempt, interrupted := t.Rollout(verdict.Rollout)
	last := lastEffective(t)
	unserved, _ := record.Unserved()

	switch {
	case busy && !interrupted && firstJoin(t, release) > firstJoin(t, active.To):
		return hold(Supersede, "waiting for the end of rollout %d to release %s, which this release supersedes",
			active.Revision, active.Target())
	case busy:
		return hold(Wait, "waiting for the end of rollout %d to release %s; to end it now: segue rollout abort %d",
			active.Revision, active.Target(), active.Revision)
	case interrupted && attempt.Successor == release && successorWaits(t, attempt):
		return hold(Wait, "an operator has taken over rollout %d; waiting for: segue rollout start --to %s", attempt.Revision, release)
	case interrupted && !v.redeployed(attempt):
		return reject("%s", approval.Explain(t, verdict))
	case !interrupted && last != nil && last.To != release && uint64(self.Inc) < last.Since && self.Inc < firstJoin(t, last.To):
		return reject("release %s was deployed after this node joined; stop this node, or restart it to roll out release %s",
			last.To, release)
	case unserved > 0 && hosts(t, source) > 0 && v.Unchanged < patience:
		return hold(Wait, "waiting for the state to return to release %s", source)
	case !running(t, source) && v.awaits(record, source) != "":
		return hold(Wait, "%s", v.awaits(record, source))
	}

	// Any node of the release could start the rollout, but the rehearsal before it is expensive, so leave both to
	// the oldest node that is waiting.
	for _, id := range placement.Eligible(t, placement.OfRelease(release)) {
		if p := t.Profiles[id]; t.Members[id].Inc < self.Inc && (p.Unchecked || v.unreported(id)) && p.Rejected == "" {
			return hold(Wait, "%s", withProgress("node "+t.Members[id].Name+" is preparing the rollout", p.Preparing))
		}
	}

	return hold(Start, "preparing the rollout of release %s", release)
}

// unreported reports whether another node may have joined together with this one, and its profile may not have arrived yet.
func (v *View) unreported(id segue.NodeID) bool {
	t, m := v.Table, v.Table.Members[id]
	recent := len(t.Rollouts) == 0 || uint64(m.Inc) > t.Rollouts[len(t.Rollouts)-1].Since

	return recent && v.Unchanged < profileDelay && m.Name != t.Members[v.Self].Name
}

// awaits returns why the release still waits for a source release that has no running node, or "".
func (v *View) awaits(record *rights.Record, source string) string {
	override := approval.Override(v.Table.Members[v.Self].Release)

	switch {
	case !expected(v.Table, record, source):
		return ""
	case v.Policy.RequireData:
		return fmt.Sprintf("--rollout-require-data needs release %s, which is down; start it, or continue with: %s", source, override)
	case v.Unchanged < patience:
		return fmt.Sprintf("waiting up to %v for release %s to return; to continue at once: %s", patience, source, override)
	}

	return ""
}

func withProgress(reason, progress string) string {
	if progress == "" {
		return reason
	}

	return reason + ": " + progress
}

// redeployed reports whether this node is a new deployment of a release whose rollout was
// interrupted, rather than a leftover of the previous one.
func (v *View) redeployed(attempt *ownership.Rollout) bool {
	t := v.Table

	if last := lastEffective(t); last != nil && last.Revision > attempt.Revision {
		return v.Settled >= last.Revision
	}

	return uint64(t.Members[v.Self].Inc) > attempt.Since && !successorWaits(t, attempt)
}

// follow decides for a node of the active rollout's target.
func (v *View) follow(ro *ownership.Rollout, record *rights.Record) Decision {
	t := v.Table
	auto, automatic := ro.Auto, ro.Automatic()
	order := notes.OrderOf(t, ro)
	stage := fmt.Sprintf("rollout %d is %s at %s", ro.Revision, ro.Phase, order.Describe(ro.Stage))
	auto.StageTime = order.Wait(ro.Stage, auto.StageTime)

	switch {
	case ro.Back() || ro.Unstarted:
		return hold(Wait, "rollout %d is rolling back: %s", ro.Revision, ro.Outcome())
	case !running(t, ro.From) && !automatic:
		return Decision{}
	case !running(t, ro.From):
		return v.alone(ro, record, time.Duration(auto.StageTime)*time.Millisecond)
	case !automatic && ro.Phase == ownership.Baking:
		return Decision{} // the operator decides when to stop the old nodes
	case !automatic || ro.Phase != ownership.Gating:
		return hold(Wait, "%s", stage)
	}

	if ok, why := v.passed(ro, auto); !ok {
		if v.lacksData(ro) && v.InPhase.Milliseconds() >= auto.StageTime {
			why = fmt.Sprint("the gates have judged no handler or route; send traffic, or continue with: segue rollout resume ",
				ro.Revision)

			return Decision{Hold: readiness.Hold{Reason: withProgress(stage, why), Progress: why}}
		}

		return hold(Wait, "%s: %s", stage, why)
	}

	if ro.Stage+1 < len(ro.Stages) && demand(order.Stages[ro.Stage+1]) > capacity(hosts(t, ro.To), auto.Replicas) {
		if away := placement.Eligible(t, func(m *ownership.Member) bool { return m.Release == ro.To && m.Suspended }); len(away) > 0 {
			return hold(Wait, "%s: node %s is not responding", stage, t.Members[away[0]].Name)
		}

		return Decision{} // the orchestrator must add a node first
	}

	return hold(NextStage, "%s", stage)
}

// alone decides for the target of an automatic rollout whose source has no running node. With nothing to compare, the release must
// only survive its first stage.
func (v *View) alone(ro *ownership.Rollout, record *rights.Record, stageTime time.Duration) Decision {
	why := v.awaits(record, ro.From)

	switch {
	case ro.Undoes != 0:
	case why != "":
		return hold(Wait, "rollout %d: %s", ro.Revision, why)
	case ro.Stage == 0 && v.InPhase < stageTime:
		return hold(Wait, "rollout %d: release %s is not running; observing this release alone for %v", ro.Revision, ro.From, stageTime)
	}

	if unserved, holder := record.Unserved(); unserved > 0 {
		return hold(Wait, "rollout %d: waiting for the state that release %s holds", ro.Revision, holder)
	}

	if ro.Phase == ownership.Gating {
		return Decision{Action: NextStage}
	}

	return Decision{}
}

// demand returns the [capacity] that a stage needs. A new node may get twice its share of the clients, so that all of them can
// leave the old release before its shards do.
func demand(s notes.Stage) int { return int(max(s.Shards, s.Clients/2)) }

// lacksData reports whether the next stage must wait for traffic or an operator. That is the stage of the last shards, or the very
// last if there are clients and they only move later.
func (v *View) lacksData(ro *ownership.Rollout) bool {
	stages := notes.OrderOf(v.Table, ro).Stages

	waiting := slices.IndexFunc(stages, func(s notes.Stage) bool { return s.Shards == 100 })
	if v.Visited && waiting > 0 && stages[waiting-1].Clients == 0 {
		waiting = len(stages) - 1
	}

	return v.Policy.RequireData && !v.Judged && len(ro.Gates) > 0 && ro.Stage+1 == waiting
}

// passed reports whether the current stage has passed, and if not, why.
func (v *View) passed(ro *ownership.Rollout, auto ownership.Automatic) (ok bool, why string) {
	j, wait := v.Judgement, time.Duration(auto.StageTime)*time.Millisecond

	switch {
	case len(ro.Gates) == 0:
		j = rollout.Judgement{Verdict: gate.Pass}
	case j.Revision != ro.Revision:
		j = rollout.Judgement{}
	}

	// A stage that is not in the policy was added by [stages] to give one more new node its share of the shards.
	// It ends as soon as the gates pass, without waiting for the stage time.
	order := notes.OrderOf(v.Table, ro)
	now, before := order.Stages[ro.Stage], order.Before(ro.Stage)
	reaches := func(percent, from uint8) bool {
		return percent > from && percent < 100 && slices.Contains(v.Policy.Stages, percent)
	}
	added := ro.Stage > 0 && !reaches(now.Shards, before.Shards) && !reaches(now.Clients, before.Clients)

	switch {
	case v.lacksData(ro):
	case j.Fixes, j.Verdict == gate.Pass && (added || v.InPhase >= wait):
		return true, ""
	case j.Verdict != gate.Pass && !j.Idle:
		return false, cmp.Or(j.Why, "the gates have not been evaluated yet")
	case min(v.InPhase, v.Observed) >= wait: // a node that takes over the gates counts the runs afresh
		return true, ""
	}

	return false, fmt.Sprintf("observing it for %v", wait)
}
