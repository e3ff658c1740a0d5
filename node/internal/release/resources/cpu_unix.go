//go:build unix

package resources

import (
	"syscall"
	"time"
)

// cpuTime returns the CPU time of this program. The runtime's own estimate includes waits for a processor.
func cpuTime() time.Duration {
	var u syscall.Rusage

	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // fails only for invalid arguments

	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
