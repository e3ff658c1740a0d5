package notes_test

import (
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

func TestResumptionOmitsPositionsThatDoNotFit(t *testing.T) {
	t.Parallel()

	from := notes.LastWrite{Epoch: 1_000_000, Writes: 100_000_000}
	all := notes.Resumption{}

	for id := range segue.ShardID(ownership.MaxShards - 1) {
		all[id+1] = from
	}

	key := notes.Resumed.Of(1)

	cmds, err := key.Read(&ownership.Table{}).Commands(all)
	if len(cmds) != 1 || err != nil {
		t.Fatalf("Commands() = %d commands, %v; want one", len(cmds), err)
	}

	write, _ := cmds[0].(ownership.RolloutAdvance)
	table := &ownership.Table{Notes: []ownership.Note{{Key: write.Request, Version: 1, Value: write.Message}}}

	got := key.Read(table).Value
	if len(got) != len(all) {
		t.Fatalf("the note has %d shards, want %d", len(got), len(all))
	}

	for id, at := range got {
		if id == 0 || (at != from && (id <= 300 || at != notes.LastWrite{})) {
			t.Errorf("shard %d resumed from %+v, want %+v or, after 300 shards, zero", id, at, from)
		}
	}
}
