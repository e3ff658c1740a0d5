//go:build !unix

package clock

import "time"

// CPUTime returns 0, for unknown.
func CPUTime() time.Duration { return 0 }
