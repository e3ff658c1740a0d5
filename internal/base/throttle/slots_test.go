package throttle_test

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/internal/base/throttle"
)

func TestOrderOfWaiters(t *testing.T) {
	t.Parallel()

	for expired, want := range [][]int{
		{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12},
		{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12},
		{2, 12, 11, 10, 9, 8, 7, 6, 5, 3, 4},
	} {
		var got []int

		s := throttle.NewSlots(0, func() {})

		for i := range 13 {
			s.Enter(func() bool {
				if i >= expired {
					got = append(got, i)
				}

				return i >= expired
			})
		}

		s.SetLimit(1)

		for range want {
			if s.TryEnter() {
				t.Fatal("TryEnter took a second slot of one")
			}

			s.Leave()
		}

		if !slices.Equal(got, want) || !s.TryEnter() {
			t.Errorf("with %d expired: served %v and left %+v, want %v and a free slot", expired, got, s.Use(), want)
		}
	}
}

func TestReserveFollowsTheRate(t *testing.T) {
	t.Parallel()

	for name, c := range map[string]struct {
		reserve, ended, want int
		pause                time.Duration
	}{
		"no reserve":  {ended: 30, want: 2},
		"fast":        {reserve: 20, ended: 30, want: 20},
		"slow":        {reserve: 20, ended: 10, want: 10},
		"slowed down": {reserve: 20, ended: 30, pause: 5 * time.Second, want: 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := throttle.NewSlots(2, func() {})
			s.SetReserve(c.reserve)

			for range c.ended {
				s.Do(nil, func() {})
			}

			s.Use()
			time.Sleep(c.pause)

			for range 50 {
				s.Enter(func() bool { return true })
			}

			if got := s.Use(); got.Held != c.want || got.Waiting != 50-c.want {
				t.Errorf("%s: got %+v, want %d holders of 50", name, got, c.want)
			}
		})
	}
}

func TestNoSlotIsLostWhileTheLimitChanges(t *testing.T) {
	t.Parallel()

	const most = 3

	var (
		group   sync.WaitGroup
		running atomic.Int64
	)

	s := throttle.NewSlots(most, func() {})

	for range 16 {
		group.Go(func() {
			for i := range 500 {
				s.SetLimit(1 + i%most)
				s.Do(nil, func() {
					if n := running.Add(1); n > most {
						t.Errorf("%d tasks run, want at most %d", n, most)
					}

					runtime.Gosched()
					running.Add(-1)
				})
			}
		})
	}

	group.Wait()

	if u := s.Use(); u.Held != 0 || u.Waiting != 0 {
		t.Errorf("Use() = %+v, want no holder or waiter", u)
	}
}

func TestWorkRunsWithoutASlotWhenItsWaitEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var ran atomic.Int64

		s, cancel := throttle.NewSlots(0, func() {}), make(chan struct{})

		go s.Do(cancel, func() { ran.Add(1) })
		go s.Do(nil, func() { ran.Add(1) })

		for want, step := range []func(){func() {}, func() { close(cancel) }, s.Close} {
			step()
			synctest.Wait()

			if got := ran.Load(); got != int64(want) || s.Use().Held != 0 {
				t.Errorf("%d tasks ran with %+v, want %d and no holder", got, s.Use(), want)
			}
		}
	})
}
