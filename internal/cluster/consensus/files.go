package consensus

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
)

// The contents of a data directory.
const (
	fileName     = "raft.db"
	tempPrefix   = "raft.db.new-"
	snapshotsDir = "snapshots" // the subdirectory in which Raft stores snapshots
	snapshotTemp = ".tmp"      // Raft's suffix for an incomplete snapshot
)

// publish gives the file tmp the name path, unless path exists.
func publish(tmp, path string) error {
	err := os.Link(tmp, path)
	if err == nil || errors.Is(err, fs.ErrExist) {
		return nil
	}

	// Either the file system has no hard links, or another process has opened the directory and removed tmp.
	if _, statErr := os.Lstat(path); statErr == nil {
		return nil
	}

	if err := os.Rename(tmp, path); err != nil {
		return err
	}

	return nil
}

// syncDir makes the names in dir durable.
func syncDir(dir string) error {
	if runtime.GOOS == "windows" { // directories cannot be synced there
		return nil
	}

	f, err := os.Open(dir)
	if err != nil {
		return err
	}

	return errors.Join(f.Sync(), f.Close())
}

// hasSnapshots reports whether dir holds a snapshot, complete or not.
func hasSnapshots(dir string) (bool, error) {
	entries, err := os.ReadDir(filepath.Join(dir, snapshotsDir))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}

	if err != nil {
		return false, fmt.Errorf("look for snapshots: %w", err)
	}

	return len(entries) > 0, nil
}

// sweep removes temporary files left by a crash. The caller must hold the directory's lock.
func sweep(dir string) error {
	var errs []error

	for sub, leftover := range map[string]func(name string) bool{
		"":           func(name string) bool { return strings.HasPrefix(name, tempPrefix) },
		snapshotsDir: func(name string) bool { return strings.HasSuffix(name, snapshotTemp) },
	} {
		entries, err := os.ReadDir(filepath.Join(dir, sub))
		errs = append(errs, ignoreMissing(err))

		for _, e := range entries {
			if leftover(e.Name()) {
				errs = append(errs, os.RemoveAll(filepath.Join(dir, sub, e.Name())))
			}
		}
	}

	return errors.Join(errs...)
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	return err
}
