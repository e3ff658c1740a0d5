package render

import (
	"fmt"
	"strconv"
	"time"

	"github.com/segue-cluster/segue/internal/text/phrase"
)

// Bytes formats a size, such as 18.2MiB.
func Bytes(n uint64) string {
	const step = 1024

	if n < step {
		return strconv.FormatUint(n, 10) + "B"
	}

	v, unit := float64(n)/step, 0
	for v >= step && unit < len("KMGTPE")-1 {
		v /= step
		unit++
	}

	return fmt.Sprintf("%.1f%ciB", v, "KMGTPE"[unit])
}

// Since formats the age of t, or returns "" for the zero time.
func (p *Printer) Since(t time.Time) string {
	if t.IsZero() {
		return ""
	}

	return phrase.Duration(p.Now().Sub(t))
}

// Number formats an ID, or returns "" for zero.
func Number[N ~uint64](n N) string {
	if n == 0 {
		return ""
	}

	return strconv.FormatUint(uint64(n), 10)
}
