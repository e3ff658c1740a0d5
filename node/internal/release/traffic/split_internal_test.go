package traffic

import (
	"slices"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

func TestPartnersKeepTheBalancersDistribution(t *testing.T) {
	t.Parallel()

	const clients = 1 << 16

	for nodes := 1; nodes <= 7; nodes++ {
		for peers := 1; peers <= 7; peers++ {
			all := make([]int, peers)

			for client := range uint64(clients) {
				one := make([]int, peers) // the load of a client that uses all nodes

				for rank := range nodes {
					partner := (&Split{Rank: rank, Nodes: nodes}).partner(client*buckets, peers)
					one[partner]++
					all[partner]++
				}

				if most := (nodes + peers - 1) / peers; slices.Max(one) > most {
					t.Fatalf("%d nodes pass one client to %d as %v, want at most %d each", nodes, peers, one, most)
				}
			}

			if slices.Max(all)-slices.Min(all) > nodes {
				t.Errorf("%d nodes pass their clients to %d as %v, want equal shares", nodes, peers, all)
			}
		}
	}
}

// A node has clients until it has stopped, which follows its fence.
func TestFencedNodeHasAPartner(t *testing.T) {
	t.Parallel()

	me := ownership.Member{Node: segue.NodeID{2}, Inc: 2, Fenced: true}
	table := &ownership.Table{Members: map[segue.NodeID]ownership.Member{{1}: {Node: segue.NodeID{1}, Inc: 1}, me.Node: me}}

	var s Split

	s.Rank, s.Nodes = rankOf(table, &me)

	if partner := s.partner(0, 2); partner != 1 {
		t.Errorf("the second node passes to index %d of 2 nodes, want 1", partner)
	}
}
