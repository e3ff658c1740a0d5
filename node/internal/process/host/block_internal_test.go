package host

import (
	"testing"
	"time"
)

func TestPreemptionIsNoEncodingTime(t *testing.T) {
	const us, ms = time.Microsecond, time.Millisecond

	for name, tt := range map[string]struct {
		laps []time.Duration
		want time.Duration // for each member
	}{
		"fast":            {[]time.Duration{8 * us, 8 * us, 8 * us, 8 * us}, 8 * us},
		"preempted twice": {[]time.Duration{20 * ms, 8 * us, 8 * us, 30 * ms, 8 * us}, 8 * us},
		"slow":            {[]time.Duration{20 * ms, 20 * ms, 20 * ms, 20 * ms}, 20 * ms},
		"two slow ones":   {[]time.Duration{20 * ms, 20 * ms}, 20 * ms},
	} {
		var watch encodingTime

		spent, members := watch.lap(0, 0)
		for i, took := range tt.laps {
			spent, members = watch.lap(watch.last+int64(took), i+1)
		}

		if got := spent / time.Duration(members); got != tt.want {
			t.Errorf("%s: a member takes %v, want %v", name, got, tt.want)
		}
	}
}
