package notes_test

import (
	"math"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/internal/coverage"
	"github.com/segue-cluster/segue/internal/notes"
)

func TestResumptionOfAllShards(t *testing.T) {
	t.Parallel()

	var r notes.Resumption

	from := coverage.Position{Epoch: math.MaxUint32 / 8, Writes: math.MaxUint32 / 8}

	for id := range segue.ShardID(ownership.MaxShards - 1) {
		r.Add(id+1, from.Epoch, from.Writes)
	}

	if cmds, err := notes.Resumed.Of(1).Read(&ownership.Table{}).Commands(r); len(cmds) != 1 || err != nil {
		t.Errorf("Commands() = %d commands, %v; want one", len(cmds), err)
	}

	for name, c := range map[string]struct {
		id   segue.ShardID
		at   coverage.Position
		want bool
	}{
		"not resumed":      {0, from.Next(from.Epoch), false},
		"equal":            {1, from, false},
		"ahead":            {1, from.Next(from.Epoch), true},
		"position omitted": {ownership.MaxShards - 1, from, true},
	} {
		if got := r.Lacks(c.id, c.at.Epoch, c.at.Writes); got != c.want {
			t.Errorf("%s: Lacks() = %t, want %t", name, got, c.want)
		}
	}
}
