package memlimit_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/internal/base/runqueue"
	"github.com/segue-cluster/segue/node/internal/core/memlimit"
)

const (
	procs     = 2
	timeSlice = 10*time.Millisecond + 3*time.Microsecond
	// Goroutines start at different instants, and a time slice is odd, so that few events coincide.
	stagger = 7 * time.Nanosecond
)

// A machine shares its processors among goroutines in time slices, in simulated time.
type machine struct {
	processors chan struct{}
	computing  atomic.Int64
	longest    atomic.Int64 // the most goroutines that a reading found computing
}

func (m *machine) compute(d time.Duration) {
	m.computing.Add(1)
	defer m.computing.Add(-1)

	for range (d + timeSlice/2) / timeSlice {
		m.processors <- struct{}{}

		time.Sleep(timeSlice)
		<-m.processors
	}
}

func (m *machine) read() runqueue.Reading {
	n := m.computing.Load()
	m.longest.Store(max(m.longest.Load(), n))

	r := runqueue.Reading{Procs: procs, Runnable: max(int(n)-procs+1, 0)}
	r.Delay = time.Duration(r.Runnable) * timeSlice / procs
	time.Sleep(min(r.Delay, 100*time.Millisecond) + stagger)

	return r
}

func run(t *testing.T, p *memlimit.Processors) {
	t.Helper()

	var group sync.WaitGroup

	group.Go(func() { p.Run(t.Context()) })
	t.Cleanup(group.Wait)
}

// Without limits, all runs of a burst would compute at once.
func TestBurstsFinishWithAShortQueue(t *testing.T) {
	t.Parallel()

	const ms = time.Millisecond

	for name, tt := range map[string]struct {
		priority        memlimit.Priority
		runs            int
		sleeps, compute time.Duration // of each run
		others          int           // goroutines of the service that compute throughout
		queue           int64
		within          time.Duration
	}{
		"timers compute":                   {memlimit.Background, 1500, 0, 20 * ms, 0, 4, 16 * time.Second},
		"timers compute for long":          {memlimit.Background, 100, 0, time.Second, 0, 16, 55 * time.Second},
		"timers sleep, and then compute":   {memlimit.Background, 1500, 100 * ms, 20 * ms, 0, 16, 26 * time.Second},
		"timers sleep":                     {memlimit.Background, 1000, time.Second, 0, 0, 0, 2 * time.Second},
		"timers sleep in a busy program":   {memlimit.Background, 1000, 100 * ms, 0, 20, 20, 5 * time.Second},
		"timers compute in a busy program": {memlimit.Background, 300, 0, 20 * ms, 20, 64, 15 * time.Second},
		"calls compute":                    {memlimit.Awaited, 1500, 0, 20 * ms, 0, 20, 16 * time.Second},
		"calls sleep":                      {memlimit.Awaited, 1000, time.Second, 0, 0, 0, 1300 * ms},
		"calls sleep in a busy program":    {memlimit.Awaited, 1000, 100 * ms, 0, 20, 20, 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var background, burst sync.WaitGroup

				m := &machine{processors: make(chan struct{}, procs)}
				p := memlimit.NewProcessors(m.read)
				slots, began := p.Slots(tt.priority), time.Now()

				t.Cleanup(background.Wait)
				run(t, p)

				for range tt.others {
					time.Sleep(stagger)
					background.Go(func() { m.compute(tt.within * procs / time.Duration(tt.others)) })
				}

				for range tt.runs {
					time.Sleep(stagger)
					burst.Go(func() {
						slots.Do(nil, func() {
							time.Sleep(tt.sleeps)
							m.compute(tt.compute)
						})
					})
				}

				burst.Wait()

				if took, queue := time.Since(began), m.longest.Load(); took > tt.within || queue > tt.queue {
					t.Errorf("the burst took %v with up to %d goroutines computing, want at most %v and %d", took, queue, tt.within, tt.queue)
				}
			})
		})
	}
}

// A handler that calls other processes with the same handler finishes, however long the scheduler's queue stays.
func TestNestedRunsDoNotDeadlock(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := memlimit.NewProcessors(func() runqueue.Reading { return runqueue.Reading{Procs: 1, Runnable: 1000, Delay: time.Minute} })
		slots := p.Slots(memlimit.Awaited)

		run(t, p)

		var (
			depth atomic.Int64
			call  func()
		)

		call = func() {
			if depth.Add(1) < 20 {
				slots.Do(nil, call)
			}
		}

		go call()

		time.Sleep(5 * time.Second)

		if got := depth.Load(); got != 20 {
			t.Errorf("the calls reached depth %d, want 20", got)
		}
	})
}

func TestSleepingHandlerIsNotHeldBackWithOneThatComputes(t *testing.T) {
	t.Parallel()

	for _, priority := range []memlimit.Priority{memlimit.Awaited, memlimit.Background} {
		synctest.Test(t, func(t *testing.T) {
			var computers, sleepers sync.WaitGroup
			defer computers.Wait()

			m := &machine{processors: make(chan struct{}, procs)}
			p := memlimit.NewProcessors(m.read)
			sleeping, computing := p.Slots(priority), p.Slots(priority)
			began := time.Now()

			run(t, p)

			for range 1000 {
				time.Sleep(stagger)
				computers.Go(func() { computing.Do(nil, func() { m.compute(6 * timeSlice) }) })
				time.Sleep(stagger)
				sleepers.Go(func() { sleeping.Do(nil, func() { time.Sleep(100 * time.Millisecond) }) })
			}

			sleepers.Wait()

			if took := time.Since(began); took > 10*time.Second {
				t.Errorf("with priority %v, the sleepers took %v of the burst's 30 s, want at most 10 s", priority, took)
			}
		})
	}
}
