package checkpoint_test

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/file/checkpoint"
)

// The file's header claims more pages than are mapped, and the program's own memory follows those. The sizes vary where the root page lies.
func TestTruncatedLargeCheckpointIsRefused(t *testing.T) {
	for round := range 6 {
		var shards []checkpoint.Shard

		for id := range segue.ShardID(20 + 4*round) {
			shards = append(shards, checkpoint.Shard{
				ID: id, Processes: []checkpoint.Process{{Address: fmt.Sprint("campaign/", id), Record: make([]byte, 1<<20)}},
			})
		}

		path := filepath.Join(t.TempDir(), "checkpoint")
		if err := checkpoint.Write(path, by, yield(shards, nil)); err != nil {
			t.Fatal(err)
		}

		if err := os.Truncate(path, 7<<20); err != nil {
			t.Fatal(err)
		}

		if _, got, err := checkpoint.Read(path, by.Node); err == nil {
			t.Errorf("Read = %d of %d shards, want an error", len(got), len(shards))
		}

		runtime.GC() // finds a damaged heap
	}
}
