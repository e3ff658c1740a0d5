package checkpoint_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/file/checkpoint"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/shard/disposal"
)

// interrupt returns the directory of a node that was killed after it had passed some shards to the checkpoint writer.
func interrupt(t *testing.T, writer segue.NodeID, shards segue.ShardID) string {
	t.Helper()

	live, killed := t.TempDir(), t.TempDir()
	large := []checkpoint.Process{{Address: "a/b", Record: make([]byte, 3<<20)}}

	err := checkpoint.Write(filepath.Join(live, "checkpoint"), checkpoint.Owner{Node: writer, Inc: 7}, func(yield func(checkpoint.Shard, error) bool) {
		for id := range shards {
			yield(checkpoint.Shard{ID: id, Processes: large, Coverage: &coverage.Coverage{Index: 9}}, nil)
		}

		if err := os.CopyFS(killed, os.DirFS(live)); err != nil {
			t.Error(err)
		}
	})
	if err != nil {
		t.Fatal(err)
	}

	return killed
}

func TestUnfinishedCheckpointAwaitsAProof(t *testing.T) {
	t.Parallel()

	self := segue.NodeID{1}

	for name, c := range map[string]struct {
		writer  segue.NodeID
		written segue.ShardID
		intact  int
		left    []string
	}{
		"before the first commit": {writer: self},
		"within the third shard":  {writer: self, written: 3, intact: 2},
		"of another node":         {writer: segue.NodeID{2}, written: 3, left: []string{"checkpoint.damaged", "checkpoint.damaged.log0"}},
	} {
		path := interrupt(t, c.writer, c.written)

		files, _ := filepath.Glob(filepath.Join(path, "checkpoint.new-*"))
		if err := os.WriteFile(files[0]+".log0", nil, 0o600); err != nil {
			t.Fatal(err)
		}

		d, err := checkpoint.Open(path, self, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}

		used := d.Used()
		if len(used) != 1 || len(used[0].Shards) != c.intact || len(d.Pending()) > 0 {
			t.Fatalf("%s: Used() = %+v with %d shards to restore, want one file with %d shards and none", name, used, len(d.Pending()), c.intact)
		}

		visited := 0
		if err := d.Visit(used[0], func(checkpoint.Shard) { visited++ }); (err != nil) != (c.left != nil) || visited != c.intact {
			t.Errorf("%s: Visit() = %v after %d shards, want %d", name, err, visited, c.intact)
		}

		if c.intact > 0 && (used[0].Inc != 7 || used[0].Shards[0].Index != 9) {
			t.Errorf("%s: Used() = %+v, want incarnation 7 and index 9", name, used)
		}

		if err := d.Delete(used[0], disposal.Judge(disposal.Evidence{Consented: true})); err != nil {
			t.Fatal(err)
		}

		var left []string

		entries, _ := os.ReadDir(path)
		for _, e := range entries {
			left = append(left, e.Name())
		}

		if !slices.Equal(left, c.left) {
			t.Errorf("%s: the files %q are left, want %q", name, left, c.left)
		}
	}
}
