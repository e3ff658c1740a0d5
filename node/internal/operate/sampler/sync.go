package sampler

import (
	"context"
	"errors"
	"os"
	"path/filepath"
)

const syncFile = "sync-probe"

// A SimulatedDisk is a simulated network that also replaces the sync, because a real one takes no simulated time.
type SimulatedDisk interface {
	Sync(ctx context.Context) error
}

// SyncIn returns a function that overwrites one byte in a directory and syncs it.
//
// The node's other writes cannot be compared: the Raft log is mostly idle, and a store's commits differ in size. An empty write
// to the log would end the node if it failed.
func SyncIn(dir string) func(context.Context) error {
	return func(context.Context) error {
		f, err := os.OpenFile(filepath.Join(dir, syncFile), os.O_WRONLY|os.O_CREATE, 0o600)
		if err != nil {
			return err
		}

		_, err = f.Write([]byte{0})

		return errors.Join(err, f.Sync(), f.Close())
	}
}
