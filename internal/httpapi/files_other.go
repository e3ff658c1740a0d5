//go:build !linux && !darwin

package httpapi

// OpenFiles returns 0, because the open-file limit is unknown on this platform.
func OpenFiles() uint64 { return 0 }
