package fsm

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/history"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/wire"
)

// A node loses more shards than the table has rows for, and is then forgotten.
func TestLossesOutliveTheTable(t *testing.T) {
	t.Parallel()

	const shards = ownership.MaxShards

	empty := func() *Machine {
		return New(Hooks{Fatal: func(err error) { t.Error(err) }})
	}
	m := empty()

	apply := func(cmd ownership.Command) {
		t.Helper()

		b, _ := ownership.Encode(cmd, 1, 1)
		if a := m.Apply(m.table.Index+1, time.Unix(1, 0), b).(Outcome); a.Err != nil || a.Result.Err() != nil {
			t.Fatalf("%T: %v, %v", cmd, a.Err, a.Result.Err())
		}
	}
	check := func(when string, listed int) {
		t.Helper()

		list := m.Losses()
		if losses, processes := m.LossTotals(); losses != shards || processes != 3*shards || len(list) != listed {
			t.Errorf("%s: %d losses of %d processes, %d listed; want %d, %d, %d", when, losses, processes, len(list), shards, 3*shards, listed)
		}

		for _, l := range list {
			if l.Name != "dead" {
				t.Fatalf("%s: a loss names %q, want dead", when, l.Name)
			}
		}
	}

	var all []segue.ShardID
	for id := range segue.ShardID(shards) {
		all = append(all, id)
	}

	dead, heir := segue.NodeID{1}, segue.NodeID{2}

	apply(ownership.Genesis{Cluster: "x", ID: ownership.ClusterID{1}, Generation: 1, Shards: shards, Hash: ownership.ShardHash, Expect: 1})
	apply(ownership.Join{Node: dead, Start: 1, Name: "dead", Release: "1", MaxLevel: ownership.MaxLevel, Hosting: true})
	apply(ownership.Join{Node: heir, Start: 1, Name: "heir", Release: "1", MaxLevel: ownership.MaxLevel, Hosting: true})
	apply(ownership.Place{Shards: all, Node: dead, Inc: 2})
	apply(ownership.Fence{Node: dead, Inc: 2, Reason: "silent"})

	for _, id := range all {
		apply(ownership.Reassign{Shard: ownership.ShardEpoch{Shard: id, Epoch: 4}, To: heir, ToInc: 3, Lost: 3})
	}

	apply(ownership.Leave{Node: dead, Inc: 2})

	for start := range uint64(2 * maxSpareNames) {
		apply(ownership.Join{Node: segue.NodeID{3}, Start: start + 1, Name: "restarting", Release: "1", MaxLevel: ownership.MaxLevel})
	}

	if got := len(m.losses.Names); got != maxSpareNames+3 {
		t.Errorf("%d names are kept, want %d", got, maxSpareNames+3)
	}

	check("from the log", shards)

	var snapshot bytes.Buffer
	if _, err := m.Image().WriteTo(&snapshot); err != nil {
		t.Fatal(err)
	}

	m = empty()
	if err := m.Restore(bytes.NewReader(snapshot.Bytes())); err != nil {
		t.Fatal(err)
	}

	check("from a snapshot", shards)
	apply(ownership.SetLevel{Level: ownership.LevelAccept})
	apply(ownership.AcceptLosses{Shards: all, Seen: m.table.Index})
	check("after acceptance", ownership.MaxLosses)

	var released struct {
		Events history.Past            `msgpack:"e"`
		Words  map[segue.ShardID]Usage `msgpack:"w"`
	}

	s, _ := ownership.Read(&snapshot)
	if err := wire.UnmarshalOpen(s.Past, &released, wire.Limits{Bytes: len(s.Past), Depth: 8, Elements: 4096 + 256}); err != nil {
		t.Errorf("decoding the snapshot as Segue 0.1.0 does: %v", err)
	}
}

// A shard refuses absent processes until their loss is accepted, even if newer records displace it from the table.
func TestEvictedLossCanBeAccepted(t *testing.T) {
	t.Parallel()

	m := New(Hooks{})

	apply := func(cmd ownership.Command) (updated []ShardState) {
		t.Helper()

		b, _ := ownership.Encode(cmd, 1, 1)
		if a := m.Apply(m.table.Index+1, time.Time{}, b).(Outcome); a.Err != nil || a.Result.Err() != nil {
			t.Fatalf("%+v: %+v", cmd, a)
		}

		return m.queue[len(m.queue)-1].Shards
	}
	check := func(want ownership.LossSummary, unaccepted int) {
		t.Helper()

		for _, source := range []string{"the log", "a snapshot"} {
			if got := m.table.Clone().LossesOf(0); got != want || len(m.table.Unaccepted()) != unaccepted {
				t.Errorf("from %s: %+v, want %+v; unaccepted: %v", source, got, want, m.table.Unaccepted())
			}

			var snapshot bytes.Buffer

			_, err := m.Image().WriteTo(&snapshot)
			m = New(Hooks{})

			if err := errors.Join(err, m.Restore(&snapshot)); err != nil {
				t.Fatal(err)
			}
		}
	}

	apply(ownership.Genesis{Cluster: "x", ID: ownership.ClusterID{1}, Generation: 1, Shards: 2, Hash: ownership.ShardHash, Expect: 1})
	apply(ownership.Join{Node: segue.NodeID{1}, Start: 1, Name: "a", Release: "1", MaxLevel: ownership.MaxLevel, Hosting: true})
	apply(ownership.SetLevel{Level: ownership.LevelAccept})

	if updated := apply(ownership.ReportLoss{Count: 1, Names: []string{string(coverage.Rewound)}}); len(updated) != 1 {
		t.Errorf("the report updates %d shards, want 1", len(updated))
	}

	for inc := range segue.Incarnation(ownership.MaxLosses) {
		apply(ownership.ReportLoss{Shard: ownership.ShardEpoch{Shard: 1}, Inc: inc, Count: 1, Names: []string{"c/a"}})
	}

	check(ownership.LossSummary{Unaccepted: true, Unlisted: true}, 2)

	if updated := apply(ownership.AcceptLosses{Shards: []segue.ShardID{0}, Seen: m.table.Index}); len(updated) != 1 {
		t.Errorf("the acceptance updates %d shards, want 1", len(updated))
	}

	check(ownership.LossSummary{Accepted: m.table.Index}, 1)
}
