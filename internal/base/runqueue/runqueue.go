// Package runqueue measures a program's queue for processors, in the Go scheduler and in the kernel.
package runqueue

import (
	"runtime"
	"runtime/metrics"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
)

// TimeSlice is how long the Go scheduler lets a goroutine compute before it preempts it.
const TimeSlice = 10 * time.Millisecond

// patience is how long one reading waits for its probe.
const patience = 100 * time.Millisecond

// A Reading describes the scheduler at one time.
type Reading struct {
	Procs    int           // the processors that the program has been seen to get, up to GOMAXPROCS
	Runnable int           // goroutines that wait for a processor
	Delay    time.Duration // how long a goroutine that the network wakes has to wait
	Kernel   time.Duration // the part of Delay that is estimated from the threads that wait in the kernel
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

	native nativeThreads
	kernel kernelQueue
}

// Read sends a goroutine through the scheduler's global queue, and waits for it briefly. A probe that takes longer
// also serves the next readings.
func (m *Meter) Read() Reading {
	before := count()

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

	after := count()
	// The smaller count ignores a burst of short goroutines, as after a pause of the whole program.
	r := Reading{Procs: runtime.GOMAXPROCS(0), Runnable: min(before.runnable, after.runnable), Delay: max(m.last, time.Since(m.sent))}
	others := min(before.running, after.running) - 1 + m.native.computing(after)

	return m.kernel.add(r, threadSample{busy: others, at: time.Now(), cpu: clock.CPUTime()})
}

// goroutines counts goroutines by state. Native ones are in a system call or in C.
type goroutines struct{ runnable, running, native int }

func count() goroutines {
	s := [...]metrics.Sample{
		{Name: "/sched/goroutines/runnable:goroutines"},
		{Name: "/sched/goroutines/running:goroutines"},
		{Name: "/sched/goroutines/not-in-go:goroutines"},
	}
	metrics.Read(s[:])

	return goroutines{int(s[0].Value.Uint64()), int(s[1].Value.Uint64()), int(s[2].Value.Uint64())}
}
