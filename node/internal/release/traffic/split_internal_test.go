package traffic

import (
	"slices"
	"testing"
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
