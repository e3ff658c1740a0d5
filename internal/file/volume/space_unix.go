//go:build linux || darwin

package volume

import "syscall"

// Space returns the free and total bytes of a file's volume, or zeros if they are unknown.
func Space(path string) (free, total int64) {
	var st syscall.Statfs_t

	err := syscall.Statfs(path, &st)
	if err != nil {
		return 0, 0
	}

	return spaceOf(&st)
}

func spaceOf(st *syscall.Statfs_t) (free, total int64) {
	// Cap the result, because some network file systems report 8 EiB, which overflows an int64.
	bytes := func(blocks uint64) int64 { return int64(min(blocks*blockSize(st), 1<<60)) }

	return bytes(st.Bavail), bytes(st.Blocks)
}
