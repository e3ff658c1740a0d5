package resources

import (
	"crypto/rand"
	"runtime"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
)

const (
	historyStep = time.Minute
	restFactor  = 20 // forced collections take at most one part in this many of the node's CPU capacity
)

var program = rand.Text()

// A Meter measures one node. It is safe for concurrent use.
type Meter struct {
	Turns       func() uint64 // all turns so far, including timers
	Requests    func() uint64 // HTTP requests so far
	Connections func() int
	Processes   func() uint64

	timers      atomic.Uint64
	descriptors descriptorCounter

	mu                        sync.Mutex // guards the fields below
	previous, current         mark       // the starts of the last two steps of history
	collecting                bool
	collected, nextCollection time.Time
	collectionCPU             time.Duration // the gate's own cost, which must not count as the release's work
}

type mark struct {
	at   time.Time
	work Work
}

// TimerFired counts the turn of a timer.
func (m *Meter) TimerFired() { m.timers.Add(1) }

// Tick maintains the history behind [Reading].Recent. Call it about once a second.
func (m *Meter) Tick() {
	m.mu.Lock()
	defer m.mu.Unlock()

	unused := m.current.work.Calls+m.current.work.Timers == 0 // leave out the node's start, up to its first work
	if unused || time.Since(m.current.at) >= historyStep {
		m.previous, m.current = m.current, mark{time.Now(), m.work()}
	}
}

func (m *Meter) work() Work {
	timers := float64(m.timers.Load())
	cpu := clock.CPUTime() - m.collectionCPU

	return Work{CPU: cpu.Seconds(), Calls: float64(m.Turns()+m.Requests()) - timers, Timers: timers}
}

// Read returns the node's usage. If collect is set, it also starts a garbage collection for the next reading,
// because the runtime measures the live heap only when it has doubled.
func (m *Meter) Read(collect bool) *Reading {
	live := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"}, {Name: "/sched/goroutines/running:goroutines"}, {Name: "/sched/goroutines/runnable:goroutines"},
	}
	metrics.Read(live)

	u := Usage{
		Nodes: 1, Heap: float64(live[0].Value.Uint64()), Goroutines: float64(runtime.NumGoroutine()),
		Connections: float64(m.Connections()), Processes: float64(m.Processes()), Descriptors: m.descriptors.read(),
		Active: max(float64(live[1].Value.Uint64()+live[2].Value.Uint64())-1, 0),
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	if collect && !m.collecting && time.Now().After(m.nextCollection) {
		m.collecting = true

		go m.collect()
	}

	u.Work = m.work()

	from := m.previous
	if from.at.IsZero() {
		from = m.current
	}

	return &Reading{
		Program: program, Usage: u, HeapAge: time.Since(m.collected).Seconds(),
		Recent: u.Work.rateSince(from.work, time.Since(from.at).Seconds()),
	}
}

func (m *Meter) collect() {
	before := clock.CPUTime()

	runtime.GC()

	cost := clock.CPUTime() - before

	m.mu.Lock()
	defer m.mu.Unlock()

	m.collecting = false
	m.collectionCPU += cost
	m.collected = time.Now()
	m.nextCollection = m.collected.Add(restFactor * cost / time.Duration(runtime.GOMAXPROCS(0)))
}
