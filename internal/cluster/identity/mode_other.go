//go:build !unix

package identity

import "io/fs"

// checkMode accepts every file, because this platform has no Unix permissions.
func checkMode(fs.FileInfo) error { return nil }
