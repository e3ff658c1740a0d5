package gates

import (
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/history"
)

// maxCrashes is the number of recent crashes that a [crashLog] keeps.
const maxCrashes = 1024

// returnWithin is how long after an old node the new ones may return from the same outage.
const returnWithin = time.Minute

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
	at      time.Time // when the node returned or was given up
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
		l.crashes = append(l.crashes, crash{e.Index, name.Release, e.Node, e.Time})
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

// count returns the crashes of a release after a Raft index.
func (l *crashLog) count(release string, since uint64) int {
	n := 0

	for _, c := range l.crashes {
		if c.index > since && c.release == release {
			n++
		}
	}

	return n
}

// nodes returns how often each node of a release has crashed after a Raft index.
func (l *crashLog) nodes(release string, since uint64) map[string]int {
	counts := map[string]int{}

	for _, c := range l.crashes {
		if c.index > since && c.release == release {
			counts[c.node]++
		}
	}

	return counts
}

// excused returns how many crashes of a release after a Raft index are explained if all nodes went down a number of times.
func (l *crashLog) excused(release string, since uint64, outages int) int {
	n := 0

	for _, count := range l.nodes(release, since) {
		n += min(count, outages)
	}

	return n
}

// missedOutages returns how many outages of all nodes the first crash of an old node may stand for. A node that stays down through
// several has only one crash recorded, so the new nodes that returned before or with it show how many it has missed. If an old node is
// still absent, it may have missed all.
func (l *crashLog) missedOutages(from, to string, since uint64, absent bool) int {
	var (
		outages, most, before int
		returned              time.Time // of the old node that was last to return
	)

	old, returns := map[string]bool{}, map[string]int{}

	for _, c := range l.crashes {
		switch {
		case c.index <= since:
		case c.release == to:
			returns[c.node]++
			most = max(most, returns[c.node])

			if c.at.Sub(returned) < returnWithin {
				outages = min(most, before+1)
			}
		case c.release == from && !old[c.node]:
			old[c.node], returned = true, c.at
			outages, before = most, most
		}
	}

	if absent {
		return most
	}

	return outages
}
