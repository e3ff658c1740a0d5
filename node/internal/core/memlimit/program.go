package memlimit

import (
	"io/fs"
	"os"
	"runtime"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"
)

const (
	sampleEvery = time.Millisecond // minimum time between readings of the runtime's metrics
	cgroupEvery = time.Second
	// The cgroup is read early once the program has grown by this fraction of its limit, which may have been lowered.
	cgroupStep = 32
	// After a forced collection, the next waits this many times its duration, and at
	// least minRest.
	restFactor = 20
	minRest    = 500 * time.Millisecond
	// Garbage below this fraction of the limit is not worth waiting for.
	garbageStep = 64
)

// heap is a reading of the Go runtime, in bytes.
type heap struct {
	limit    uint64 // GOMEMLIMIT, 0 for none
	mapped   uint64 // not returned to the operating system
	overhead uint64 // stacks and metadata
	objects  uint64 // live or garbage
	gaps     uint64 // unused space between the objects
	live     uint64 // as of the last collection
	cycles   uint64 // number of collections
}

func readHeap() heap {
	s := [...]metrics.Sample{
		{Name: "/gc/gomemlimit:bytes"},
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/gc/heap/live:bytes"},
		{Name: "/gc/cycles/total:gc-cycles"},
	}
	metrics.Read(s[:])

	at := func(i int) uint64 { return s[i].Value.Uint64() }
	h := heap{mapped: at(1) - at(2), objects: at(5), gaps: at(4), live: at(6), cycles: at(7)}
	h.overhead = h.mapped - at(3) - h.gaps - h.objects

	if at(0) < unlimited {
		h.limit = at(0)
	}

	return h
}

// Program is the [Meter] of the running program. It measures against GOMEMLIMIT or the cgroup limit, whichever is
// closer to being reached. Garbage and the page cache do not count as used.
type Program struct {
	root    fs.FS
	read    func() heap
	collect func()
	resize  func(outside Usage) error // adjusts the runtime's limit

	wanted atomic.Bool // Collect has been called since the last forced collection

	// Owned by the caller of Refresh.
	nextCgroup, nextCollection time.Time
	nextMapped                 uint64 // the size of the program at which the cgroup is read early

	mu      sync.Mutex // guards the fields below
	heap    heap
	sampled time.Time
	outside Usage // the cgroup's limit, and its usage outside the Go runtime
	charged int   // bytes charged since the last collection
	// awaited is the live heap after the last awaited collection. That of the runtime's own includes the garbage made while it ran.
	awaited uint64
}

// NewProgram returns a meter that has taken its first reading.
func NewProgram() *Program {
	p := &Program{root: os.DirFS("/"), read: runtimeLimit.readHeap, collect: runtime.GC, resize: runtimeLimit.derive}
	_ = p.Refresh() // [DeriveSoftLimit] reports the same error

	return p
}

// Usage implements [Meter].
func (p *Program) Usage() Usage {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.sampleIfDue()

	return p.usage(min(p.heap.live+uint64(p.charged), p.heap.objects))
}

// Charge implements [Meter].
func (p *Program) Charge(bytes int) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.charged = max(p.charged+bytes, 0)
}

// Collect implements [Meter].
func (p *Program) Collect() { p.wanted.Store(true) }

// AwaitCollection implements [Meter].
func (p *Program) AwaitCollection() {
	if p.isFullOfGarbage() {
		p.CollectNow()
	}
}

// CollectNow implements [Meter].
func (p *Program) CollectNow() {
	p.collect()

	p.mu.Lock()
	defer p.mu.Unlock()

	p.sample()
	p.awaited = p.heap.live
}

// isFullOfGarbage reports whether the program is near the limit at which the kernel kills it, and garbage has taken a third
// of the room that the last collection left.
func (p *Program) isFullOfGarbage() bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.sampleIfDue()

	u := p.outside.plus(p.heap.objects + p.heap.gaps + p.heap.overhead)
	garbage := p.heap.objects - min(p.awaited, p.heap.live, p.heap.objects)
	kept := u.Used - garbage

	if u.Limit == 0 { // without a cgroup, GOMEMLIMIT is taken to be the usual share of the machine
		u.Limit = uint64(float64(p.heap.limit) / defaultRatio)
	}

	return u.Level() >= Congested && kept < u.Limit && garbage > max((u.Limit-kept)/3, u.Limit/garbageStep)
}

// Refresh implements [Meter]. Near the limit it forces a collection: the runtime does not
// know the cgroup limit, and an idle program would take minutes to notice freed state.
func (p *Program) Refresh() (err error) {
	began := time.Now()
	if !began.Before(p.nextCgroup) || p.hasGrown() {
		p.nextCgroup = began.Add(cgroupEvery)
		err = p.readLimits()
	}

	if began.Before(p.nextCollection) || (!p.wanted.Swap(false) && !p.mayBeLow()) {
		return err
	}

	p.collect()
	p.nextCollection = time.Now().Add(max(restFactor*time.Since(began), minRest))

	return err
}

func (p *Program) hasGrown() bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	return p.outside.Limit > 0 && p.heap.mapped > p.nextMapped
}

func (p *Program) readLimits() (err error) {
	group, ok := cgroupUsage(p.root)
	if !ok {
		return nil // the previous reading stays
	}

	outside := Usage{Used: group.Used - min(group.Used, p.read().mapped), Limit: group.Limit}
	if outside.Limit != p.outside.Limit || outside.steps() != p.outside.steps() { // only this goroutine changes p.outside
		err = p.resize(outside)
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	p.sample()
	p.outside = outside
	p.nextMapped = p.heap.mapped + group.Limit/cgroupStep

	return err
}

// mayBeLow reports whether memory would be low if all heap objects were live.
func (p *Program) mayBeLow() bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.limited() {
		p.sample()
	}

	return p.usage(p.heap.objects).Level() >= Recovered
}

func (p *Program) limited() bool { return p.heap.limit > 0 || p.outside.Limit > 0 }

func (p *Program) sampleIfDue() {
	if p.limited() && time.Since(p.sampled) >= sampleEvery {
		p.sample()
	}
}

func (p *Program) sample() {
	h := p.read()
	if h.cycles != p.heap.cycles {
		p.charged = 0
	}

	p.heap, p.sampled = h, time.Now()
}

// usage returns the reading against the closer limit, given the bytes in heap objects.
func (p *Program) usage(objects uint64) Usage {
	own := Usage{Used: objects + p.heap.overhead, Limit: p.heap.limit}
	group := Usage{Used: own.Used + p.outside.Used, Limit: p.outside.Limit}

	if group.Limit == 0 || (own.Limit > 0 && own.percent() >= group.percent()) {
		return own
	}

	return group
}
