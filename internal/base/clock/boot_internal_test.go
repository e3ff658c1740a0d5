//go:build linux

package clock

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// The clock follows CLOCK_BOOTTIME across a sleep of the machine, which leaves the cached offset too small and
// makes the wall clock jump.
func TestBootFollowsTheKernel(t *testing.T) {
	t.Parallel()

	b := &boot{start: time.Now()}
	b.calibrate(0)

	for _, slept := range []time.Duration{0, time.Minute, 0, 2 * time.Millisecond} {
		b.ahead.Add(-int64(slept))
		b.wallOffset.Add(-int64(slept))

		before := kernel(t)
		now := b.now()
		after := kernel(t)
		if now < before-int64(time.Millisecond) || now > after {
			t.Errorf("after a sleep of %v the clock says %d, the kernel between %d and %d", slept, now, before, after)
		}
	}
}

func kernel(t *testing.T) int64 {
	t.Helper()

	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts); err != nil {
		t.Fatal(err)
	}

	return ts.Nano()
}
