package bench

import (
	"os"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// cpuTime returns this program's CPU time in all threads, or 0 if it is unknown.
func cpuTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0
	}

	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// peakMemory returns the largest resident set of this program so far, in bytes, or 0 if it is unknown.
func peakMemory() uint64 {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0
	}

	if runtime.GOOS == "darwin" {
		return uint64(u.Maxrss)
	}

	return uint64(u.Maxrss) << 10
}

// migratedBytes returns the bytes of memory that the kernel has migrated since boot, or false if that is unknown. The
// kernel migrates pages to compact memory, for up to a second at a time, and a thread that touches a migrating
// page blocks.
func migratedBytes() (uint64, bool) {
	counters, err := os.ReadFile("/proc/vmstat") // Linux
	if err != nil {
		return 0, false
	}

	_, rest, _ := strings.Cut(string(counters), "\npgmigrate_success ")
	number, _, _ := strings.Cut(rest, "\n")
	pages, err := strconv.ParseUint(number, 10, 64)

	return pages * uint64(os.Getpagesize()), err == nil
}
