//go:build !linux && !darwin

package volume

// Space reports that the space of a volume is unknown.
func Space(string) (free, total int64) { return 0, 0 }
