package memlimit

import (
	"testing"
	"testing/synctest"
	"time"
)

func leased() bool { return true }

func TestLoadsWaitOnlyAFewTimesInVain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var used uint64

		p, began := LoadPacer{Leased: leased, Memory: NewGovernor(Func(func() (_, _ uint64) { return used, 1000 }))}, time.Now()

		for ; used < 900; used++ {
			p.Wait(t.Context())
		}

		if got := time.Since(began); got != 4*loadPatience {
			t.Errorf("loading up to 90%% took %v, want %v", got, 4*loadPatience)
		}
	})
}

// A laggingMeter shows freed memory only after a collection.
type laggingMeter struct {
	Func

	collected func()
}

func (m laggingMeter) CollectNow() { m.collected() }

func TestLoadsWaitWhileMemoryIsFreed(t *testing.T) {
	t.Parallel()

	for name, freedPerSecond := range map[string]uint64{"at once": 100, "slowly": 4} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				shown, began := uint64(800), time.Now()
				p := LoadPacer{Leased: leased, Memory: NewGovernor(laggingMeter{
					Func:      func() (_, _ uint64) { return shown, 1000 },
					collected: func() { shown = 800 - freedPerSecond*uint64(time.Since(began).Seconds()) },
				})}

				p.Wait(t.Context())

				if shown >= 700 || p.tolerated.Load() != 0 {
					t.Errorf("a load began at %d of 1000 bytes, and %d%% are tolerated; want it to wait for room", shown, p.tolerated.Load())
				}
			})
		})
	}
}

func TestLoadsWaitBeyondTheLimitToo(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		used := uint64(1000)
		p, began := LoadPacer{Leased: leased, Memory: NewGovernor(Func(func() (_, _ uint64) { return used, 1000 }))}, time.Now()

		for ; used < 1200; used++ {
			p.Wait(t.Context())
		}

		if got := time.Since(began); got != 4*loadPatience {
			t.Errorf("loading from 100%% to 120%% took %v, want %v", got, 4*loadPatience)
		}
	})
}

func TestLoadsWaitForTheLease(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const outage = time.Minute

		began := time.Now()
		p := LoadPacer{
			Memory: NewGovernor(Func(func() (_, _ uint64) { return 800, 1000 })),
			Leased: func() bool { return time.Since(began) > outage },
		}

		p.Wait(t.Context())

		if got := time.Since(began); got != outage+loadPatience {
			t.Errorf("a load waited for %v, want %v", got, outage+loadPatience)
		}
	})
}
