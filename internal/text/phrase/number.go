package phrase

import (
	"fmt"
	"strconv"
	"time"
)

// Count formats n with commas: 15,402.
func Count(n uint64) string {
	s := strconv.FormatUint(n, 10)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}

	return s
}

// Plural formats a count of things: 1 shard, 2 shards.
func Plural[N int | uint64](n N, one, many string) string {
	if n == 1 {
		return "1 " + one
	}

	return Count(uint64(n)) + " " + many
}

// Duration formats d with its two largest units: 6d2h, 8m30s, 12s.
func Duration(d time.Duration) string {
	d = max(d, 0).Truncate(time.Second)

	const day = 24 * time.Hour

	switch {
	case d >= day:
		return fmt.Sprintf("%dd%dh", d/day, d%day/time.Hour)
	case d >= time.Hour:
		return fmt.Sprintf("%dh%dm", d/time.Hour, d%time.Hour/time.Minute)
	case d >= time.Minute:
		return fmt.Sprintf("%dm%ds", d/time.Minute, d%time.Minute/time.Second)
	}

	return fmt.Sprintf("%ds", d/time.Second)
}

// Took formats an elapsed time, with tenths below ten seconds: 4.2s.
func Took(d time.Duration) string {
	if d < 10*time.Second {
		return fmt.Sprintf("%.1fs", max(d, 0).Seconds())
	}

	return Duration(d)
}

// Millis formats a number of milliseconds: 0.42ms.
func Millis(ms float64) string { return strconv.FormatFloat(ms, 'f', 2, 64) + "ms" }
