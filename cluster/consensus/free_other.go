//go:build !linux && !darwin

package consensus

// freeSpace reports that the free space is unknown on this platform.
func freeSpace(string) (bytes uint64, known bool) { return 0, false }
