//go:build !linux

package consensus

import "os"

// allocate preallocates a byte range of a file. The range must be unused, because it is overwritten.
func allocate(f *os.File, from, to int64) error { return fill(f, from, to) }
