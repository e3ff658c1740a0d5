// Package runqueue measures the queue of the Go scheduler.
package runqueue

import (
	"runtime"
	"runtime/metrics"
	"time"
)

// patience is how long one reading waits for its probe.
const patience = 100 * time.Millisecond

// A Reading describes the scheduler at one time.
type Reading struct {
	Procs    int           // GOMAXPROCS
	Runnable int           // goroutines that wait for a processor
	Delay    time.Duration // how long a goroutine that the network wakes has to wait
}

// A Simulated network replaces the readings of the scheduler, which mean nothing in simulated time.
type Simulated interface {
	// RunQueue returns the source of readings, or nil for none.
	RunQueue() func() Reading
}

// A Meter reads the scheduler of this program. Its zero value is ready for use by one goroutine.
type Meter struct {
	probe chan struct{} // closed when the probe has passed the queue; nil if none is under way
	sent  time.Time
	last  time.Duration // the delay of the previous probe
}

// Read sends a goroutine through the scheduler's global queue, and waits for it briefly. A probe that takes longer
// also serves the next readings.
func (m *Meter) Read() Reading {
	before := runnable()

	if m.probe == nil {
		probe := make(chan struct{})
		m.probe, m.sent = probe, time.Now()

		go func() {
			runtime.Gosched()
			close(probe)
		}()
	}

	select {
	case <-m.probe:
		m.probe, m.last = nil, time.Since(m.sent)
	case <-time.After(patience): // a goroutine that a timer wakes overtakes the queue
	}

	// The smaller count ignores a burst of short goroutines, as after a pause of the whole program.
	return Reading{Procs: runtime.GOMAXPROCS(0), Runnable: min(before, runnable()), Delay: max(m.last, time.Since(m.sent))}
}

func runnable() int {
	s := [...]metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
	metrics.Read(s[:])

	return int(s[0].Value.Uint64())
}
