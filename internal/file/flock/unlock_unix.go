//go:build linux || darwin

package flock

import (
	"errors"
	"syscall"
)

// Unlock releases the lock in all processes that share it. Call it just before the database is closed.
func (f *File) Unlock() {
	_ = syscall.Flock(int(f.opened.Fd()), syscall.LOCK_UN) // after a failure, closing the file releases the lock
}

// TryLock takes the exclusive lock, and reports false if another open file has it.
func (f *File) TryLock() (bool, error) {
	err := syscall.Flock(int(f.opened.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return false, nil
	}

	return err == nil, err
}
