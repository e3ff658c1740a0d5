//go:build linux || darwin

package flock

import "syscall"

// Unlock releases the lock in all processes that share it. Call it just before the database is closed.
func (f *File) Unlock() {
	_ = syscall.Flock(int(f.opened.Fd()), syscall.LOCK_UN) // after a failure, closing the file releases the lock
}
