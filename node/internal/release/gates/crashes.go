package gates

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/history"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
)

// maxCrashes is the number of recent crashes that a [crashLog] keeps.
const maxCrashes = 1024

// A crashLog derives crashes from the cluster's events. A node crashed if it was fenced or joined
// again without draining or leaving first. Every node has the events, so the count survives a change
// of the evaluating node.
type crashLog struct {
	index    uint64          // Raft index of the last event
	draining map[string]bool // by name, for all running nodes
	crashes  []crash
}

type crash struct {
	index   uint64
	release string
	node    string
}

func newCrashLog() *crashLog { return &crashLog{draining: map[string]bool{}} }

func (l *crashLog) apply(e *history.Event) {
	l.index = max(l.index, e.Index)
	draining, running := l.draining[e.Node]
	crashed := false

	switch e.Type { //nolint:exhaustive // other events are irrelevant to detecting crashes
	case history.MemberJoined:
		crashed, l.draining[e.Node] = running && !draining, false
	case history.MemberDraining, history.MemberResumed:
		l.draining[e.Node] = e.Type == history.MemberDraining
	case history.MemberGivenUp:
		crashed = !draining

		delete(l.draining, e.Node)
	case history.MemberLeft:
		delete(l.draining, e.Node)
	}

	if !crashed {
		return
	}

	if name, err := segue.ParseNodeName(e.Node); err == nil {
		l.crashes = append(l.crashes, crash{e.Index, name.Release, e.Node})
		l.crashes = l.crashes[max(len(l.crashes)-maxCrashes, 0):]
	}
}

// seed adds the members that joined before the oldest event that this node has.
func (l *crashLog) seed(members []member) {
	for _, m := range members {
		if _, known := l.draining[m.Name]; !known && uint64(m.Inc) <= l.index {
			l.draining[m.Name] = m.Draining
		}
	}
}

// count returns the crashes of a release after a Raft index, and the highest number of them on one node.
func (l *crashLog) count(release string, since uint64) (all, most int) {
	byNode := map[string]int{}

	for _, c := range l.crashes {
		if c.index > since && c.release == release {
			byNode[c.node]++
			all, most = all+1, max(most, byNode[c.node])
		}
	}

	return all, most
}

// observe counts the crashes of a rollout. A reading is nil if its member did not respond.
func (l *crashLog) observe(o *gate.Observation, ro *ownership.Rollout, members []member, readings []*TurnsResponse) {
	o.OldCrashes, _ = l.count(ro.From, ro.Since)
	o.NewCrashes, o.Interruptions = l.count(ro.To, ro.Since)

	for i, m := range members {
		if readings[i] != nil && m.Release == ro.From && uint64(m.Inc) <= ro.Since { // a restart begins a later incarnation
			o.Interruptions = 0
		}
	}
}
