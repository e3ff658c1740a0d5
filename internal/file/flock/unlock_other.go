//go:build !linux && !darwin

package flock

// Unlock does nothing on this system, where closing the file releases the lock.
func (*File) Unlock() {}
