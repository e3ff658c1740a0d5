package retain

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/coverage"
)

// fileAt returns a file whose i-th shard has some writes in epoch 1. With 0 writes it lacks the shard.
func fileAt(path string, second int64, writes ...uint64) File {
	f := File{Path: path, Written: time.Unix(second, 0)}

	for id, n := range writes {
		if n > 0 {
			f.Shards, f.Positions = append(f.Shards, segue.ShardID(id)), append(f.Positions, coverage.Position{Epoch: 1, Writes: n})
		}
	}

	return f
}

func TestCopiesAreOrderedByPosition(t *testing.T) {
	t.Parallel()

	copies := group(&ownership.Member{}, []File{
		fileAt("a.1", 9, 1, 1), fileAt("b.1", 8, 2), fileAt("b.2", 7, 3), fileAt("c.1", 1, 4, 0, 1),
		{Path: "d.1", Shards: []segue.ShardID{2}},
	})
	rank(copies)
	newestFirst(copies, func(c *listing) positions { return c.positions })

	var files []string

	newest := map[string][]segue.ShardID{}

	for i := range copies {
		files, newest[copies[i].ID] = append(files, copies[i].Files...), copies[i].Newest
	}

	if want := []string{"c.1", "b.2", "b.1", "a.1", "d.1"}; !slices.Equal(files, want) {
		t.Errorf("the order is %q, want %q", files, want)
	}

	if diff := cmp.Diff(map[string][]segue.ShardID{"a": {1}, "b": nil, "c": {0, 2}, "d": {2}}, newest); diff != "" {
		t.Errorf("newest shards (-want +got):\n%s", diff)
	}
}

func TestEachShardIsFetchedFromItsNewestFileFirst(t *testing.T) {
	t.Parallel()

	got := passes([]File{fileAt("x", 2, 2, 1), fileAt("y", 1, 1, 2), {Path: "unreadable"}})
	want := []pass{{"x", []segue.ShardID{1}}, {"y", nil}, {"unreadable", nil}, {"x", nil}}

	if diff := cmp.Diff(want, got, cmp.AllowUnexported(pass{})); diff != "" {
		t.Errorf("passes (-want +got):\n%s", diff)
	}
}
