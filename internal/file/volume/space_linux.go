package volume

import "syscall"

// blockSize returns the unit of the block counts. Bsize is only the preferred size of a transfer, which is 1 MiB on virtiofs.
func blockSize(st *syscall.Statfs_t) uint64 { return uint64(st.Frsize) }
