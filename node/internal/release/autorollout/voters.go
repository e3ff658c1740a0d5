package autorollout

import (
	"context"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/membership"
	"github.com/segue-cluster/segue/internal/base/clock"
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

// findVoters maintains [View].MissingVoter until each voter has answered once or lost its vote, or this node is ready.
func (d *Driver) findVoters(ctx context.Context) {
	defer d.setMissing("")

	answered := map[segue.NodeID]bool{}

	for d.Readiness.Err() != nil {
		members := d.Cluster.Members()

		i := slices.IndexFunc(members, func(m membership.Member) bool { return m.Raft.Votes() && !answered[m.Node] })
		if i < 0 {
			return
		}

		voter := &members[i]
		d.setMissing(voter.Name.String())

		answered[voter.Node] = d.Cluster.Greet(ctx, voter.Node) == nil
		if !answered[voter.Node] && !clock.Pause(ctx, decideEvery) {
			return
		}
	}
}

func (d *Driver) setMissing(name string) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.missing = name
}
