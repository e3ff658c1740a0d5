package traffic

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/cluster/placement"
	"github.com/segue-cluster/segue/cluster/rollout"
)

const (
	buckets = 100
	// Each rollout shifts the buckets by rotation, so that the same clients are not always first. It is coprime with buckets,
	// and must be equal on all nodes.
	rotation = 37
)

// A Split says which clients a node passes to another release. The zero Split passes none.
type Split struct {
	Revision segue.Revision
	Percent  int    // share of the clients that belong to the rollout's target
	Back     bool   // this node runs the target, and passes the remaining clients back
	Release  string // the other release
	Peers    []Peer // its hosts
}

// A Peer is one incarnation of a node.
type Peer struct {
	Node segue.NodeID
	Inc  segue.Incarnation
	Name string
}

// SplitOf returns the split that the latest rollout asks of a node.
func SplitOf(t *ownership.Table, self segue.NodeID) Split {
	if len(t.Rollouts) == 0 {
		return Split{}
	}

	ro := &t.Rollouts[len(t.Rollouts)-1]
	me, member := t.Members[self]

	if !member || !applies(t, ro, &me) {
		return Split{}
	}

	s := Split{Revision: ro.Revision, Percent: rollout.ClientShare(t, ro), Back: me.Release == ro.To, Release: ro.To}
	if s.Back {
		s.Release = ro.From
	}

	if s.Share() == 0 {
		return Split{}
	}

	for _, id := range placement.Eligible(t, placement.OfRelease(s.Release)) {
		if m := t.Members[id]; !m.Suspended {
			s.Peers = append(s.Peers, Peer{Node: id, Inc: m.Inc, Name: m.Name})
		}
	}

	return s
}

// applies reports whether a rollout directs the traffic of a member. A rollout that has completed or rolled back still
// directs the nodes that joined before it started or began to roll back, unless the shards have since moved in the opposite
// direction. A node that joined later is a new deployment.
func applies(t *ownership.Table, ro *ownership.Rollout, m *ownership.Member) bool {
	switch {
	case ro.From == ro.To, m.Release != ro.From && m.Release != ro.To:
		return false
	case !ro.Phase.Ended():
		return true
	case ro.Phase == ownership.Failed, uint64(m.Inc) > ro.Since:
		return false
	}

	arrived := rollout.ShareOf(t, ro.To).At > 0

	return arrived == (ro.Phase == ownership.Completed)
}

// Share returns the percentage of the clients that the node passes.
func (s *Split) Share() int {
	if s.Back {
		return buckets - s.Percent
	}

	return s.Percent
}

func (s *Split) passes(bucket int) bool {
	rank := (bucket + rotation*int(s.Revision%buckets)) % buckets

	return (rank < s.Percent) != s.Back
}
