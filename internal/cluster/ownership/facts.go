package ownership

import (
	"fmt"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
)

// The log and the snapshots store some facts about a rollout inside its texts. Only this file encodes and decodes them. Stored logs
// hold these bytes, so they never change. Give a new fact a field or a note.
const (
	automaticID    = "auto/%d/replicas=%d/stage-ms=%d" // begins the request ID
	notStarted     = " (not started)"                  // ends the target; no node can have such a release
	notCompared    = "; not compared: "                // in the reason
	supersededWith = "superseded with "                // begins the message
)

// Facts are decoded from the texts of a [Rollout] whenever the table writes or restores it.
type Facts struct {
	// Auto is zero unless the nodes of the target release drive the rollout.
	Auto Automatic
	// Unstarted is set if the rollout failed before its first move. Its Reason is then the failure.
	Unstarted bool
	// NotCompared describes what the checks before the rollout have not seen.
	NotCompared string

	Ending Ending
	// Successor is the release for which the rollout was [Superseded].
	Successor string
}

// Automatic holds the parameters of a rollout that the target release's nodes drive. The StageTime in the rollout's own record is
// one week, so that the leader acts on failed gates but leaves it to those nodes to start the next stage.
type Automatic struct {
	Revision  segue.Revision // revision that the rollout must get; otherwise the request is stale
	Replicas  int            // number of nodes that are being replaced; positive
	StageTime int64          // the real wait after a stage, in milliseconds
}

// RequestID returns the ID of the rollout. It is the same on all nodes that start it concurrently.
func (a Automatic) RequestID(to string) string {
	return fmt.Sprintf(automaticID+"/%s", a.Revision, a.Replicas, a.StageTime, to)
}

// An Ending is a cause that ends a rollout early without a verdict on its target.
type Ending uint8

// The endings. Any other cause, and a rollout that continues, has the zero value.
const (
	Superseded Ending = iota + 1 // by a rollout to another release
	Deserted                     // the target has no node left
	Outage                       // likewise, after a crash that no node of the source survived
)

// Message returns the message that records e, given the successor of a superseded rollout or the target of another. More text may
// follow that of [Superseded], after a space.
func (e Ending) Message(release string) string {
	switch e {
	case Superseded:
		return supersededWith + release
	case Deserted:
		return "no node of release " + release + " is left"
	case Outage:
		return "all nodes crashed"
	}

	return ""
}

// Unstarted turns c into the record of a rollout that failed before its first move. That record's target has no nodes, so the leader
// rolls it back without assigning a shard.
func (c RolloutStart) Unstarted(failure string) RolloutStart {
	return RolloutStart{
		Request: c.Request, From: c.From, To: c.To + notStarted, Stages: c.Stages,
		Actor: c.Actor, Reason: wire.Clip(failure, MaxTextLen), At: c.At,
	}
}

// WithNotCompared returns a rollout's reason with a part of [Facts].NotCompared.
func WithNotCompared(reason, what string) string {
	return wire.Clip(reason+notCompared+what, MaxTextLen)
}

// decode derives the facts from the texts.
func (r *Rollout) decode() {
	f := Facts{Unstarted: strings.HasSuffix(r.To, notStarted)}
	_, f.NotCompared, _ = strings.Cut(r.Reason, notCompared)

	_, err := fmt.Sscanf(r.Request, automaticID, &f.Auto.Revision, &f.Auto.Replicas, &f.Auto.StageTime)
	if err != nil || f.Auto.Replicas <= 0 {
		f.Auto = Automatic{}
	}

	switch rest, superseded := strings.CutPrefix(r.Message, supersededWith); {
	case superseded:
		f.Ending = Superseded
		f.Successor, _, _ = strings.Cut(rest, " ")
	case r.Message == Deserted.Message(r.To):
		f.Ending = Deserted
	case r.Message == Outage.Message(r.To):
		f.Ending = Outage
	}

	r.Facts = f
}

// Automatic reports whether the nodes of the target release drive the rollout.
func (r *Rollout) Automatic() bool { return r.Auto.Replicas > 0 }

// Target returns the release that the rollout was requested for. It differs from To if the rollout is Unstarted.
func (r *Rollout) Target() string { return strings.TrimSuffix(r.To, notStarted) }

// Outcome returns why the rollout is in its phase.
func (r *Rollout) Outcome() string {
	if r.Unstarted {
		return r.Reason
	}

	return r.Message
}
