//go:build !linux

package diskstore

import "os"

const directIO = 0 // F_NOCACHE on macOS still reads the pages that are cached

func syncData(f *os.File) error { return f.Sync() }
