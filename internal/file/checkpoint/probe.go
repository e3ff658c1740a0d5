package checkpoint

import (
	"errors"
	"os"
	"path/filepath"
)

// probeName is the file that [Probe] creates. The name is fixed, so that crashes leave at most one behind.
const probeName = "write-probe"

// A checkpoint is larger than its records: the file has an index, partly filled pages and, until it is closed, a log.
const (
	overheadBytes = 12 << 20
	overheadShare = 8
)

// Space returns the free disk space that is needed to write a checkpoint whose records have the given size.
func Space(records uint64) uint64 { return records + records/overheadShare + overheadBytes }

// Probe creates, writes and deletes a file in a directory, which fails if a checkpoint cannot be written there. It
// does not wait for the disk to sync.
func Probe(dir string) error {
	path := filepath.Join(dir, probeName)
	written := os.WriteFile(path, []byte{0}, 0o600)

	removed := os.Remove(path) //nolint:forbidigo // the file has no state
	if written != nil || errors.Is(removed, os.ErrNotExist) {
		return written
	}

	return removed
}
