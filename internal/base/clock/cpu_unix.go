//go:build unix

package clock

import (
	"syscall"
	"time"
)

// CPUTime returns the CPU time of this program. The runtime's own estimate includes waits for a processor.
func CPUTime() time.Duration {
	var u syscall.Rusage

	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // fails only for invalid arguments

	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
