package preflight

import (
	"testing"
	"time"
)

func TestPaceOfARehearsal(t *testing.T) {
	t.Parallel()

	var p pace

	for _, tt := range []struct{ trip, took, want time.Duration }{
		{200 * time.Microsecond, time.Millisecond, 2 * time.Millisecond},
		{650 * time.Microsecond, time.Millisecond, 2 * time.Millisecond}, // still calm
		{651 * time.Microsecond, time.Millisecond, 8 * time.Millisecond},
		{100 * time.Microsecond, time.Millisecond, 2 * time.Millisecond},
		{451 * time.Microsecond, time.Millisecond, 8 * time.Millisecond}, // the shortest trip counts
		{time.Second, time.Second, maxRest},
		{100 * time.Microsecond, time.Second, maxRest},
	} {
		p.probed(tt.trip)

		if got := p.rest(tt.took); got != tt.want {
			t.Errorf("after a trip of %v, rest(%v) = %v, want %v", tt.trip, tt.took, got, tt.want)
		}
	}
}
