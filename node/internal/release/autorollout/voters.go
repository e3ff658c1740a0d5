package autorollout

import (
	"context"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/membership"
)

// endangersQuorum reports whether this node's readiness would let the orchestrator delete an old node while a voter is
// missing. A node that is deleted between a crash and its restart cannot pass on its vote, and two such nodes may be a
// majority.
func (v *View) endangersQuorum() bool {
	t := v.Table
	if v.MissingVoter == "" || len(t.Rollouts) == 0 {
		return false
	}

	ro := &t.Rollouts[len(t.Rollouts)-1]

	return ro.Revision > v.Settled && ro.Undoes == 0 && ro.To == t.Members[v.Self].Release && hosts(t, ro.From) > 0
}

// findVoters maintains [View].MissingVoter until no voter is awaited, or this node is ready.
func (d *Driver) findVoters(ctx context.Context) {
	defer d.setMissing("")

	answered := map[segue.NodeID]bool{}

	for d.Readiness.Err() != nil {
		members := d.Cluster.Members()

		d.setMissing(awaitedVoter(members, answered))

		for i := range members {
			if m := &members[i]; m.Raft.Votes() && !answered[m.Node] {
				answered[m.Node] = d.Cluster.Greet(ctx, m.Node) == nil
			}
		}

		if awaitedVoter(members, answered) == "" || !clock.Pause(ctx, decideEvery) {
			return
		}
	}
}

// awaitedVoter names a voter that has not answered. It returns "" if no node could replace that voter and the quorum survives
// the loss of another, because the orchestrator may add no node until this one is ready.
func awaitedVoter(members []membership.Member, answered map[segue.NodeID]bool) (name string) {
	var voters, present, replacements int

	for i := range members {
		switch m := &members[i]; {
		case m.Raft.Votes() && answered[m.Node]:
			voters++
			present++
		case m.Raft.Votes():
			voters++
			name = m.Name.String()
		case m.Inc != 0 && !m.Fenced:
			replacements++
		}
	}

	if replacements == 0 && present-1 > voters/2 {
		return ""
	}

	return name
}

func (d *Driver) setMissing(name string) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.missing = name
}
