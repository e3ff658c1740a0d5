package handoff

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
)

func TestPauseBeginsAtTheLatestWithItsRecord(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var pause time.Duration

		d := &Driver{cfg: Config{Trace: Trace{Flipped: func(took time.Duration, _ int) { pause = took }}}}
		x := &session{d: d, started: map[segue.Address]inFlight{}}
		addr := segue.Address{Kind: "donor", Key: "a"}

		x.recordSent(7, addr, 100)

		if !x.active(addr, time.Now().Add(time.Millisecond)) || pause != time.Millisecond {
			t.Errorf("the pause is %v, want 1ms", pause)
		}
	})
}
