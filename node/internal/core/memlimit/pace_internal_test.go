package memlimit

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestLoadsWaitOnlyAFewTimesInVain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var used uint64

		p, began := LoadPacer{Memory: NewGovernor(Func(func() (_, _ uint64) { return used, 1000 }))}, time.Now()

		for ; used < 900; used++ {
			p.Wait(t.Context())
		}

		if got := time.Since(began); got != 4*loadPatience {
			t.Errorf("loading up to 90%% took %v, want %v", got, 4*loadPatience)
		}
	})
}
