package liveness

import (
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/fsm"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A source with five processes dies in a session. If the leader kept counting five until
// the target's first report, an observer who recreates the lost ones would take that stale
// count for a fresh one, and a second crash would be counted from an intermediate report.
func TestCountDropsWithTheLossReport(t *testing.T) {
	for want, loss := range map[uint64]ownership.ReportLoss{3: {Inc: 1, Count: 2}, 0: {Inc: 1, All: true}} {
		table, usage := ownership.New(), fsm.Usage{}
		l := newLeases(&local.Config{Clock: func() int64 { return 1 }}, nil, nil, func(segue.ShardID) fsm.Usage { return usage })
		l.lead(nil)

		reportFive := func(id byte) {
			node, inc := segue.NodeID{id}, segue.Incarnation(id)
			table.Shards = []ownership.Shard{{Owner: node, OwnerInc: inc}}
			table.Members[node] = ownership.Member{Node: node, Inc: inc}

			if _, err := l.grantTo(table, &request.RenewBody{Node: node, Inc: inc, Counts: []request.CountBody{{Processes: 5}}}); err != nil {
				t.Fatal(err)
			}
		}

		reportFive(1)

		for range 2 { // a proposal may be repeated
			usage = usage.After(&loss, 9)
			if l.Reports.Count(0) != want {
				t.Errorf("count after %+v = %d, want %d", loss, l.Reports.Count(0), want)
			}
		}

		reportFive(2)
		if l.Reports.Count(0) != 5 {
			t.Errorf("count after the new owner reported five = %d", l.Reports.Count(0))
		}
	}
}
