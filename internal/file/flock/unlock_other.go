//go:build !linux && !darwin

package flock

import "errors"

// Unlock does nothing on this system, where closing the file releases the lock.
func (*File) Unlock() {}

// TryLock is not supported on this system.
func (*File) TryLock() (bool, error) { return false, errors.ErrUnsupported }
