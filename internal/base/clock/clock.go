// Package clock provides the clock for leases. It never jumps and, unlike the monotonic clock of package time, it
// keeps running while the machine sleeps. The package also provides a cancelable sleep and a backoff.
//
// Readings never decrease, and are comparable within one boot of a machine. Readings from different machines are
// unrelated.
package clock

import "time"

// A Clock returns nanoseconds since some fixed moment.
type Clock func() int64

// Time returns a clock that follows package time, and hence the simulated time in a testing/synctest bubble.
func Time() Clock {
	start := time.Now()

	return func() int64 { return int64(time.Since(start)) }
}
