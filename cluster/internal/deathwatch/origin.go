//go:build linux || darwin

package deathwatch

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
)

// originSuffix names the file that identifies the inode of a lock file, because a copy of a lock file is unlocked
// while the holder still runs.
const originSuffix = ".origin"

const overlayFS = 0x794c7630

// originOf identifies an open file within this boot.
func originOf(fd int) (string, error) {
	var (
		file   syscall.Stat_t
		system syscall.Statfs_t
	)

	if err := errors.Join(syscall.Fstat(fd, &file), syscall.Fstatfs(fd, &system)); err != nil {
		return "", fmt.Errorf("stat: %w", err)
	}

	if system.Type == overlayFS {
		file.Dev = 0 // changes when a container restarts
	}

	return fmt.Sprintf("device %d\ninode %d\n", file.Dev, file.Ino), nil
}

func recordOrigin(fd int, path string) error {
	origin, err := originOf(fd)
	if err != nil {
		return err
	}

	return os.WriteFile(path+originSuffix, []byte(origin), 0o600)
}

// isOriginal reports whether fd is the file that its holder locked. A file without a record of that may be a copy.
func isOriginal(fd int, path string) (bool, error) {
	recorded, err := os.ReadFile(path + originSuffix)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}

	if err != nil {
		return false, err
	}

	origin, err := originOf(fd)

	return err == nil && origin == string(recorded), err
}

// removeLock removes a lock file, and then the record of its origin.
func removeLock(path string) error {
	err := syscall.Unlink(path)
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		_ = syscall.Unlink(path + originSuffix) // it is missing if Hold failed
	}

	return err
}
