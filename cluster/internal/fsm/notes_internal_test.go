package fsm

import (
	"bytes"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

func TestNotes(t *testing.T) {
	t.Parallel()

	m := New(Hooks{})
	apply := func(c ownership.Command) {
		b, err := ownership.Encode(c, 1, 1)
		if err != nil {
			t.Fatal(err)
		}

		m.Apply(m.table.Index+1, time.Time{}, b)
	}

	apply(ownership.Genesis{Cluster: "x", ID: ownership.ClusterID{1}, Generation: 1, Shards: 4, Hash: ownership.ShardHash, Expect: 1})

	first := ownership.Note{Revision: 1, Key: "k", Version: 1, Value: "first"}
	for _, n := range []ownership.Note{first, {Revision: 1, Key: "k", Version: 1, Value: "late"}, {Revision: 2, Key: "k", Version: 1}} {
		apply(n.Command())
	}

	var snapshot bytes.Buffer

	m.Image().WriteTo(&snapshot)

	restored := New(Hooks{})
	if err := restored.Restore(&snapshot); err != nil || len(restored.table.Notes) != 1 || restored.table.Note(1, "k") != first {
		t.Errorf("notes = %+v, %v; want only %+v", restored.table.Notes, err, first)
	}
}
