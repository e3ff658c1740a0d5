//go:build !linux

package clock

// Boot falls back to the monotonic clock, which may stop while the machine sleeps. Leases are safe only as long as
// the clock keeps running.
func Boot() Clock { return Time() }
