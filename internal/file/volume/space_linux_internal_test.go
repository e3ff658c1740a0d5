//go:build linux

package volume

import (
	"syscall"
	"testing"
)

func TestSpaceIgnoresTheTransferSize(t *testing.T) {
	t.Parallel()

	virtiofs := syscall.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 1000, Bavail: 10}

	if free, total := spaceOf(&virtiofs); free != 10*4096 || total != 1000*4096 {
		t.Errorf("spaceOf = %d, %d, want %d, %d", free, total, 10*4096, 1000*4096)
	}
}
