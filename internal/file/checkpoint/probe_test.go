package checkpoint_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/file/checkpoint"
)

func TestProbe(t *testing.T) {
	t.Parallel()

	dir := t.TempDir()
	if err := checkpoint.Probe(dir); err != nil {
		t.Errorf("Probe() = %v in a writable directory", err)
	}

	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("the probe has left %v, %v", left, err)
	}

	if checkpoint.Probe(filepath.Join(dir, "missing")) == nil {
		t.Error("Probe() succeeds in a missing directory")
	}
}

// Space covers the files at their largest, just before the checkpoint is complete.
func TestSpaceCoversTheFiles(t *testing.T) {
	t.Parallel()

	const shards = 256

	for _, size := range []int{100, 2100, 100_000} {
		dir, peak := t.TempDir(), uint64(0)

		err := checkpoint.Write(filepath.Join(dir, "checkpoint"), checkpoint.Owner{Node: segue.NodeID{1}, Inc: 1},
			func(yield func(checkpoint.Shard, error) bool) {
				for id := range segue.ShardID(shards) {
					yield(checkpoint.Shard{ID: id, Processes: []checkpoint.Process{{Address: "a/b", Record: make([]byte, size)}}}, nil)
					peak = max(peak, allocated(t, dir))
				}
			})
		if err != nil {
			t.Fatal(err)
		}

		if got, want := checkpoint.Space(uint64(shards*size)), max(peak, allocated(t, dir)); got < want {
			t.Errorf("Space() = %d for shards of %d bytes, but the files took %d", got, size, want)
		}
	}
}

// allocated returns the disk space that the files of a directory take. They may be sparse.
func allocated(t *testing.T, dir string) (bytes uint64) {
	t.Helper()

	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		var st syscall.Stat_t
		if err := syscall.Stat(filepath.Join(dir, e.Name()), &st); err != nil {
			t.Fatal(err)
		}

		bytes += uint64(st.Blocks) * 512
	}

	return bytes
}
