package turnstats

import (
	"testing"
	"time"

	"github.com/segue-cluster/segue/handoff"
)

// A busyHost runs one turn.
type busyHost struct {
	Host

	turn handoff.Busy
}

func (h *busyHost) Running(time.Duration) []handoff.Busy { return []handoff.Busy{h.turn} }

func TestEachTimeoutOfAHungTurnCountsOnce(t *testing.T) {
	t.Parallel()

	var now time.Duration

	h := &busyHost{}
	s := &Stats{host: h, now: func() int64 { return int64(now) }}

	for _, scan := range []struct {
		at   time.Duration
		turn handoff.Busy
		want uint64
	}{
		{10 * time.Second, handoff.Busy{For: 6 * time.Second, Expired: 2}, 2},
		{11 * time.Second, handoff.Busy{For: 7 * time.Second, Expired: 3}, 3},
		{31 * time.Second, handoff.Busy{For: 8 * time.Second, Expired: 3}, 6}, // a later turn, which has run for longer
	} {
		now, h.turn = scan.at, scan.turn

		if got := s.countHangs(); got != scan.want {
			t.Errorf("timeouts at %v = %d, want %d", scan.at, got, scan.want)
		}
	}
}
