package gates

import (
	"slices"
	"time"

	"github.com/segue-cluster/segue"
)

// candidates returns the members that may evaluate the gates, in order of preference, given all members oldest first.
//
// The evidence against a release is in the evaluating node's memory, so the host that has run longest comes first. A
// restart puts a node last: each node of a release in a crash loop interrupts the evaluation at most once. Keepers follow
// the hosts, because a dead keeper is not suspended. The leader is repeated at the end, as the last resort.
func candidates(members []member, leader segue.NodeID) []member {
	var hosts, keepers, last []member

	for _, m := range members {
		switch {
		case m.Suspended:
		case m.Hosting:
			hosts = append(hosts, m)
		default:
			keepers = append(keepers, m)
		}

		if m.Node == leader {
			last = []member{m}
		}
	}

	return slices.Concat(hosts, keepers, last)
}

// Observed returns for how long the node that reached the latest verdict has counted the new release's runs.
func (ev *Evaluator) Observed() time.Duration {
	_, sum := ev.latest()

	return time.Duration(sum.ObservedMS) * time.Millisecond
}
