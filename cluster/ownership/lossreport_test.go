package ownership_test

import (
	"slices"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
)

func TestDistinctReportsAreRecordedOnce(t *testing.T) {
	t.Parallel()

	const inc = 7

	table := ownership.New()
	table.Apply(1, ownership.Genesis{Cluster: "shop", ID: ownership.ClusterID{1}, Generation: 1, Shards: 1, Hash: ownership.ShardHash})
	table.Shards[0].Known = 5

	for _, names := range [][]string{{"c/a"}, {"c/a", "c/b", "c/c"}, {"c/b"}, nil, {"c/d"}} {
		report := ownership.ReportLoss{Node: segue.NodeID{1}, Inc: inc, Count: uint64(len(names)), Names: names, All: names == nil}

		for range 2 { // the second is a retry
			if r := table.Apply(table.Index+1, report.Distinct(table)); r.Err() != nil {
				t.Fatal(r.Err())
			}
		}
	}

	var counts []uint64

	for i := range table.Losses {
		counts = append(counts, table.Losses[i].Count)

		if holder := table.Losses[i].Holder(); holder != inc {
			t.Errorf("loss %d is of incarnation %d, want %d", i, holder, inc)
		}
	}

	if want := []uint64{1, 2, 5}; !slices.Equal(counts, want) {
		t.Errorf("the losses count %v processes, want %v", counts, want)
	}
}
