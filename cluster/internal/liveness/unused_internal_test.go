package liveness

import (
	"bytes"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/fsm"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A leader that heard no owner, as after the stop of all nodes, knows from the log
// which shards never held anything. Where that is not certain, one process is lost.
func TestCountOfShardsThatNobodyCounted(t *testing.T) {
	t.Parallel()

	from, to := segue.NodeID{1}, segue.NodeID{2}
	m := fsm.New(fsm.Hooks{Fatal: func(err error) { t.Error(err) }})
	index := uint64(0)

	apply := func(c ownership.Command) {
		t.Helper()

		b, err := ownership.Encode(c, 1, 1)
		if err != nil {
			t.Fatal(err)
		}

		index++
		if a, ok := m.Apply(index, time.Time{}, b).(fsm.Outcome); !ok || a.Err != nil || a.Result.Err() != nil {
			t.Fatalf("%+v: %+v", c, a)
		}
	}

	apply(ownership.Genesis{Cluster: "x", ID: ownership.ClusterID{1}, Generation: 1, Shards: 4, Hash: ownership.ShardHash, Expect: 1})
	apply(ownership.Join{Node: from, Start: 1, Name: "a", Release: "1", MaxLevel: ownership.MaxLevel, Hosting: true})
	apply(ownership.Join{Node: to, Start: 2, Name: "b", Release: "1", MaxLevel: ownership.MaxLevel, Hosting: true})
	apply(ownership.Place{Shards: []segue.ShardID{0, 1, 2, 3}, Node: from, Inc: 2})
	apply(ownership.ReportLoss{Shard: ownership.ShardEpoch{Shard: 1, Epoch: 4}, Node: from, Inc: 2}) // its first process
	apply(ownership.Open{
		Session: 1, From: from, FromInc: 2, To: to, ToInc: 3, Shards: []ownership.ShardEpoch{{Shard: 2, Epoch: 4}, {Shard: 3, Epoch: 4}},
	})
	apply(ownership.Commit{Session: 1, Shards: []ownership.Tally{{Shard: 2, Processes: 5}, {Shard: 3}}})

	look := func(what string, m *fsm.Machine, want ...uint64) {
		t.Helper()

		l := newLeases(&local.Config{Clock: func() int64 { return 1 }}, nil, m.View, m.Usage)
		l.lead(nil)

		for shard, want := range want {
			if got := l.Reports.Count(segue.ShardID(shard)); got != want {
				t.Errorf("%s: count(%d) = %d, want %d", what, shard, got, want)
			}
		}
	}

	restored := func(i fsm.Image) *fsm.Machine {
		t.Helper()

		var b bytes.Buffer
		if _, err := i.WriteTo(&b); err != nil {
			t.Fatal(err)
		}

		m := fsm.New(fsm.Hooks{Fatal: func(err error) { t.Error(err) }})
		if err := m.Restore(&b); err != nil {
			t.Fatal(err)
		}

		return m
	}

	// The last shard is a quarantined process, which is never announced.
	look("from the log", m, 0, 1, 1, 0, 1)
	look("from a snapshot", restored(m.Image()), 0, 1, 1, 0, 1)

	var b bytes.Buffer
	if _, err := m.Table().WriteTo(&b); err != nil {
		t.Fatal(err)
	}

	former := fsm.New(fsm.Hooks{Fatal: func(err error) { t.Error(err) }})
	if err := former.Restore(&b); err != nil {
		t.Fatal(err)
	}

	look("from a table alone", former, 1, 1, 1, 1, 1)
	look("from a snapshot after that", restored(former.Image()), 1, 1, 1, 1, 1)
}
