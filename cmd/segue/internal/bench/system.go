package bench

import (
	"runtime"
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
