package fsm

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A node that restores a snapshot has the same table and events as one that applied the entries, even if the
// snapshot is older than its own state.
func TestSnapshot(t *testing.T) {
	t.Parallel()

	var log [][]byte

	entry := func(c ownership.Command) {
		b, err := ownership.Encode(c, 1, 1)
		if err != nil {
			t.Fatal(err)
		}

		log = append(log, b)
	}

	entry(ownership.Genesis{Cluster: "x", ID: ownership.ClusterID{1}, Generation: 1, Shards: 4, Hash: ownership.ShardHash, Expect: 1})

	for i := range byte(6) {
		entry(ownership.Join{Node: segue.NodeID{i + 1}, Start: 1, Name: fmt.Sprint(i), Release: "1", MaxLevel: 1, Hosting: true})
	}

	owner := segue.NodeID{1}
	entry(ownership.Place{Shards: []segue.ShardID{2, 3}, Node: owner, Inc: 2})
	entry(ownership.ReportLoss{Shard: ownership.ShardEpoch{Shard: 3, Epoch: segue.Epoch(len(log))}, Node: owner, Inc: 2}) // its first process

	after := func(entries int) *Machine {
		m := New(Hooks{Fatal: func(err error) { t.Error(err) }})
		for i, b := range log[:entries] {
			m.Apply(uint64(i+1), time.Unix(int64(i), 0).UTC(), b)
		}

		return m
	}

	seen := func(m *Machine) string {
		events, from := m.Events(0, 100)

		return fmt.Sprintf("%v from %d at %d, %v", events, from, m.table.Index, m.Usage(3))
	}

	if !after(len(log)).Usage(3).Used {
		t.Error("no process was announced")
	}

	for _, writer := range []int{0, 1, 4, len(log)} {
		for _, reader := range []int{0, 1, 3, 4, 5, len(log)} {
			image, err := after(writer).Snapshot()
			if err != nil {
				t.Fatal(err)
			}

			var b bytes.Buffer
			if _, err := image.WriteTo(&b); err != nil {
				t.Fatal(err)
			}

			m := after(reader)
			if err := m.Restore(&b); err != nil {
				t.Fatal(err)
			}

			if diff := cmp.Diff(seen(after(writer)), seen(m)); diff != "" {
				t.Errorf("a node that had applied %d entries, after a snapshot of %d (-want +got):\n%s", reader, writer, diff)
			}
		}
	}

	// Snapshots from older versions contain only the table.
	var b bytes.Buffer
	if _, err := after(4).table.WriteTo(&b); err != nil {
		t.Fatal(err)
	}

	m := after(0)
	if err := m.Restore(&b); err != nil {
		t.Fatal(err)
	}

	if events, from := m.Events(0, 100); len(events) != 0 || from != 4 {
		t.Errorf("after a snapshot without events: %v from %d, want none from 4", events, from)
	}
}
