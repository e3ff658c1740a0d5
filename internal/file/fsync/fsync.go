// Package fsync makes changes to a directory durable.
package fsync

import (
	"errors"
	"os"
)

// Dir syncs a directory, so that the creation, renaming and deletion of its files survive a power loss.
func Dir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}

	return errors.Join(dir.Sync(), dir.Close())
}

// Needless is implemented by the network of a simulated machine. That machine never loses power, so its stores skip their syncs.
type Needless interface{ NeedsNoSync() }
