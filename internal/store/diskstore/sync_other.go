//go:build !linux

package diskstore

import (
	"os"
	"syscall"
)

const directIO = 0 // F_NOCACHE on macOS still reads the pages that are cached

const errMedium = syscall.EIO

func syncData(f *os.File) error { return f.Sync() }
