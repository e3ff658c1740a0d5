package clock

import (
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// Boot returns the clock of the running kernel: CLOCK_BOOTTIME, see
// clock_gettime(2).
//
// Reading that clock is a system call, several times slower than package time. Boot therefore adds a cached offset
// to the monotonic clock. The monotonic clock stops while the machine sleeps and the wall clock does not, so the
// offset is refreshed only when their difference changes: after a sleep, or when the wall clock is set. A sleep
// goes unnoticed if the wall clock is set back by the same duration, to within [slack], before the next reading.
func Boot() Clock {
	b := &boot{start: time.Now()}
	b.calibrate(0)

	return b.now
}

// slack is the tolerated change in the difference between the wall and monotonic clocks, which are not read at the
// same instant.
const slack = int64(time.Millisecond)

// boot derives CLOCK_BOOTTIME from the monotonic clock.
type boot struct {
	start      time.Time
	ahead      atomic.Int64 // CLOCK_BOOTTIME minus the monotonic clock; it only grows
	wallOffset atomic.Int64 // the wall clock minus the monotonic clock at the last calibration
}

func (b *boot) now() int64 {
	now := time.Now()
	passed := int64(now.Sub(b.start))
	wallOffset := now.UnixNano() - passed

	if d := wallOffset - b.wallOffset.Load(); d > slack || d < -slack {
		b.calibrate(wallOffset)

		passed = int64(time.Since(b.start))
	}

	return passed + b.ahead.Load()
}

// calibrate updates b.ahead from the kernel's clock. Each sample is too low by the time between its two clock
// readings, so the largest of a few is kept.
func (b *boot) calibrate(wallOffset int64) {
	for range 4 {
		var ts unix.Timespec
		if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts); err != nil {
			panic(err) // the clock exists since Linux 2.6.39
		}

		ahead := ts.Nano() - int64(time.Since(b.start))

		for old := b.ahead.Load(); ahead > old && !b.ahead.CompareAndSwap(old, ahead); {
			old = b.ahead.Load()
		}
	}

	b.wallOffset.Store(wallOffset)
}
