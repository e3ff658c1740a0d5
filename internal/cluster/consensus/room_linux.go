package consensus

import (
	"errors"
	"os"
	"syscall"
)

// allocate preallocates a byte range of a file. The range must be unused, because the fallback overwrites it.
func allocate(f *os.File, from, to int64) error {
	for {
		err := syscall.Fallocate(int(f.Fd()), 0, from, to-from)

		switch {
		case errors.Is(err, syscall.EINTR):
		case errors.Is(err, errors.ErrUnsupported):
			return fill(f, from, to)
		default:
			return err
		}
	}
}
