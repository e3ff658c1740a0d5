//go:build !linux && !darwin

package diskstore

// volumeOf reports that the space of a volume is unknown.
func volumeOf(string) (free, total int64) { return 0, 0 }
