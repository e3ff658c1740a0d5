package rollout

import (
	"fmt"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/text/wiretext"
)

// Automatic holds the parameters of a rollout that the target release's nodes drive. The parameters are stored in
// the rollout's request ID. The StageTime in the rollout's own record is set to [MaxStageTime], one week, so that
// a leader of any version acts on failed gates but leaves it to those nodes to start the next stage.
type Automatic struct {
	Revision  segue.Revision // revision that the rollout must get; otherwise the request is stale
	Replicas  int            // number of nodes that are being replaced
	StageTime int64          // the real wait after a stage, in milliseconds
}

const automaticID = wiretext.AutomaticPrefix + "%d/replicas=%d/stage-ms=%d"

// RequestID returns the ID of the rollout. It is the same on all nodes that start it concurrently.
func (a Automatic) RequestID(to string) string {
	return fmt.Sprintf(automaticID+"/%s", a.Revision, a.Replicas, a.StageTime, to)
}

// AutomaticOf returns the parameters of an automatic rollout, and false for any other.
func AutomaticOf(ro *ownership.Rollout) (Automatic, bool) {
	return parseAutomatic(ro.Request)
}

// Stale reports whether r requests an automatic rollout whose revision is no longer the next one.
func (r Request) Stale(t *ownership.Table) bool {
	a, ok := parseAutomatic(r.ID)

	return ok && a.Revision != t.NextRevision()
}

func parseAutomatic(id string) (Automatic, bool) {
	var a Automatic

	_, err := fmt.Sscanf(id, automaticID, &a.Revision, &a.Replicas, &a.StageTime)

	return a, err == nil && a.Replicas > 0
}

// Reject turns a start into the record of a rollout that failed before its first move. The
// record's target has no nodes, so a leader of any version rolls it back without assigning a shard.
func Reject(start ownership.RolloutStart, reason string) ownership.RolloutStart {
	return ownership.RolloutStart{
		Request: start.Request, From: start.From, To: start.To + wiretext.NotStarted, Stages: start.Stages,
		Actor: start.Actor, Reason: clip(reason), At: start.At,
	}
}

// Rejected reports whether ro was made by [Reject]. Its Reason is then the failure.
func Rejected(ro *ownership.Rollout) bool { return strings.HasSuffix(ro.To, wiretext.NotStarted) }

// Target returns the release that a rollout was requested for.
func Target(ro *ownership.Rollout) string { return strings.TrimSuffix(ro.To, wiretext.NotStarted) }

// Outcome returns why a rollout is in its phase.
func Outcome(ro *ownership.Rollout) string {
	if Rejected(ro) {
		return ro.Reason
	}

	if _, ok := AutomaticOf(ro); ok && ro.Phase == ownership.Gating && !wiretext.IsAwaitsNodes(ro.Message) {
		// Ignore the stored message: a leader of Segue 0.1.0 takes MaxStageTime literally, and writes that the
		// next stage starts in a week.
		return wiretext.AwaitsNodes(fmt.Sprintf("%d%%", ro.Stages[ro.Stage]))
	}

	return ro.Message
}

// Withdrawn reports whether a rollout went back only because its target's nodes were stopped.
func Withdrawn(ro *ownership.Rollout) bool {
	return ro.Phase == ownership.RolledBack && wiretext.IsNoNodeLeft(ro.Message, ro.To) && ro.Ledger.Restarts == 0 && !Rejected(ro)
}
