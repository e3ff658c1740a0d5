package host

import (
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/image"
)

func TestPlansOfDepartedPeersAreFreed(t *testing.T) {
	t.Parallel()

	live := segue.NodeID{1}
	fenced := segue.NodeID{2}
	left := segue.NodeID{3}
	table := &ownership.Table{Index: 10, Members: map[segue.NodeID]ownership.Member{live: {Inc: 5}, fenced: {Inc: 6, Fenced: true}}}
	stays := map[handoff.Peer]bool{
		{Node: live, Inc: 5}: true, {Node: left, Inc: 11}: true, DryRunPeer(live): true,
		{Node: live, Inc: 2}: false, {Node: fenced, Inc: 6}: false, {Node: left, Inc: 3}: false, DryRunPeer(left): false,
	}

	h := &Host{images: &image.Codec{}}
	for peer := range stays {
		check(t, h.images.Agree(peer, nil))
	}

	for round := range 2 {
		h.SweepPlans(table)

		for peer, want := range stays {
			if got := h.images.Agreed(peer); got != (want || round == 0) {
				t.Errorf("after sweep %d: plan of %v exists = %t", round+1, peer, got)
			}
		}
	}
}
