package ownership_test

import (
	"slices"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/coverage"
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

func TestNextReport(t *testing.T) {
	t.Parallel()

	const apart = 1

	type row = ownership.Shard

	one, cause := []string{"c/a"}, []string{string(coverage.NotReceived)}
	recovered := row{Epoch: 9, LastOutcome: ownership.OutcomeRecovered}
	named, unlisted := ownership.LossSummary{Unaccepted: true}, ownership.LossSummary{Unaccepted: true, Unlisted: true}

	for name, c := range map[string]struct {
		home, quarantine row
		earlier          []ownership.Loss
		shard            segue.ShardID
		names            []string

		records         int
		want, wantApart ownership.LossSummary
	}{
		"under a later epoch":    {home: row{Epoch: 5}, names: one, records: 1, want: named, wantApart: named},
		"a cause":                {names: cause, records: 1, want: unlisted, wantApart: named},
		"all, counted":           {home: row{Known: 3}, records: 1, want: unlisted, wantApart: named},
		"all, without a count":   {records: 1, want: unlisted, wantApart: named},
		"quarantined":            {shard: apart, names: one, records: 1, want: named, wantApart: named},
		"lost in a takeover":     {quarantine: recovered, shard: apart, names: one, records: 1, want: named, wantApart: unlisted},
		"survived a takeover":    {quarantine: recovered, shard: apart, names: []string{}},
		"again after acceptance": {earlier: []ownership.Loss{{Names: one, Accepted: 1}}, names: one, records: 2, want: named, wantApart: named},
		"after a reset":          {earlier: []ownership.Loss{{Count: 3}}, names: cause, records: 2, want: unlisted, wantApart: named},
	} {
		table := ownership.New()
		table.Apply(1, ownership.Genesis{Cluster: "shop", ID: ownership.ClusterID{1}, Generation: 1, Shards: 1, Hash: ownership.ShardHash})
		table.Shards[0], table.Losses = c.home, c.earlier
		table.Quarantined = []ownership.Quarantined{{Shard: c.quarantine, Process: one[0], Unread: true}}

		report := ownership.ReportLoss{Count: uint64(len(c.names)), Names: c.names, All: c.names == nil}
		report.Shard.Shard = c.shard

		next, due := report.Next(table)
		if r := table.Apply(2, next); !due || r.Err() != nil {
			t.Errorf("%s: due: %t, applied: %v", name, due, r.Err())
		}

		if _, due := report.Next(table); due || len(table.Losses) != c.records {
			t.Errorf("%s: %d records, want %d; due again: %t", name, len(table.Losses), c.records, due)
		}

		if got, gotApart := table.LossesOf(0), table.LossesOf(apart); got != c.want || gotApart != c.wantApart {
			t.Errorf("%s: the shard has %+v and the process %+v, want %+v and %+v", name, got, gotApart, c.want, c.wantApart)
		}
	}
}
