package diskstore

import (
	"errors"
	"os"
	"syscall"
)

const directIO = syscall.O_DIRECT

const errMedium = syscall.ENODATA // a direct read of a bad sector

func syncData(f *os.File) error {
	for {
		if err := syscall.Fdatasync(int(f.Fd())); !errors.Is(err, syscall.EINTR) {
			return os.NewSyscallError("fdatasync", err)
		}
	}
}
