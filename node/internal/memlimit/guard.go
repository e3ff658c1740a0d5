package memlimit

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/clock"
	"github.com/segue-cluster/segue/internal/membudget"
)

// Thresholds, in percent of the limit. Incoming shards are declined at a lower usage than new processes, so that a
// node that has filled up with the shards of a draining peer can still create processes.
const (
	shardsPercent    = 75
	processesPercent = 85
	hysteresis       = 5 // below shardsPercent, before shards are accepted again
)

const (
	pollEvery = 250 * time.Millisecond
	// Declining a shard frees the state received so far, so usage drops at once. The node still reports low memory
	// for this long, so that the leader learns of it and picks another target.
	declineFor = 10 * time.Second
)

// Usage is a memory reading in bytes. A Limit of 0 means no limit.
type Usage struct{ Used, Limit uint64 }

func (u Usage) reaches(percent float64) bool {
	return u.Limit > 0 && float64(u.Used)*100 >= float64(u.Limit)*percent
}

// Free returns how many more bytes of shards a node with this reading accepts.
func (u Usage) Free() uint64 {
	most := u.Limit / 100 * shardsPercent

	return most - min(most, u.Used)
}

// Capacity returns the usage at which a node with this reading stops creating processes, or 0 without a limit.
func (u Usage) Capacity() uint64 { return u.Limit / 100 * processesPercent }

// String formats u for operators.
func (u Usage) String() string { return fmt.Sprintf("%d of %d MiB", u.Used>>20, u.Limit>>20) }

// A Meter measures memory. Its methods may be called concurrently.
type Meter interface {
	// Usage returns the current reading without blocking.
	Usage() Usage
	// Received reports that encoded state of this size was accepted.
	Received(bytes uint64)
	// Refresh does the slow part of measuring. It is called periodically.
	Refresh()
}

// Func is a [Meter] whose readings are always current.
type Func func() (used, limit uint64)

// Usage implements [Meter].
func (f Func) Usage() Usage {
	used, limit := f()

	return Usage{Used: used, Limit: limit}
}

// Received implements [Meter].
func (Func) Received(uint64) {}

// Refresh implements [Meter].
func (Func) Refresh() {}

// A Guard admits state while there is headroom. Its methods may be called concurrently.
type Guard struct {
	// Requests is the memory for admin and gateway requests.
	Requests *membudget.Pool

	meter Meter

	mu       sync.Mutex // guards the fields below
	low      bool
	declined time.Time
}

// NewGuard returns a guard that reads m.
func NewGuard(m Meter) *Guard {
	usage := func() (used, limit uint64) {
		u := m.Usage()

		return u.Used, u.Limit
	}

	return &Guard{meter: m, Requests: &membudget.Pool{Usage: usage}}
}

// Usage returns the current reading.
func (g *Guard) Usage() Usage { return g.meter.Usage() }

// Capacity returns [Usage.Capacity] for the current reading.
func (g *Guard) Capacity() uint64 { return g.Usage().Capacity() }

// AdmitProcess returns [segue.ErrMemoryLimit] if no process may be created.
func (g *Guard) AdmitProcess() error {
	if u := g.Usage(); u.reaches(processesPercent) {
		return fmt.Errorf("%w (%s in use); retry later, add nodes or raise the limit", segue.ErrMemoryLimit, u)
	}

	return nil
}

// AdmitState returns [segue.ErrMemoryLimit] if incoming state of this size does not fit.
func (g *Guard) AdmitState(bytes uint64) error {
	u := g.Usage()
	if u.Limit == 0 {
		return nil
	}

	u.Used += expansion * bytes
	if !u.reaches(shardsPercent) {
		g.meter.Received(bytes)

		return nil
	}

	g.mu.Lock()
	defer g.mu.Unlock()

	g.declined = time.Now()

	return fmt.Errorf("%w (%s with the incoming state)", segue.ErrMemoryLimit, u)
}

// Headroom returns [segue.ErrMemoryLimit] while shards and mirrors should go elsewhere.
func (g *Guard) Headroom() error {
	u := g.Usage()

	g.mu.Lock()
	defer g.mu.Unlock()

	g.low = u.reaches(shardsPercent) || (g.low && u.reaches(shardsPercent-hysteresis))
	if g.low || time.Since(g.declined) < declineFor {
		return fmt.Errorf("%w (%s in use); add nodes or raise the limit", segue.ErrMemoryLimit, u)
	}

	return nil
}

// Run refreshes the meter and logs changes of memory pressure until ctx is done.
func (g *Guard) Run(ctx context.Context, log *slog.Logger) {
	var wasLow, wasFull bool

	for clock.Pause(ctx, pollEvery) {
		g.meter.Refresh()

		u, low := g.Usage(), g.Headroom() != nil
		full := u.reaches(processesPercent) || (wasFull && low) // logged once per episode

		switch {
		case full && !wasFull:
			log.ErrorContext(ctx, "memory limit nearly reached; refusing new processes", "usage", u.String())
		case low && !wasLow:
			log.WarnContext(ctx, "low on memory; declining incoming shards and mirrors", "usage", u.String())
		case wasLow && !low:
			log.InfoContext(ctx, "memory headroom restored", "usage", u.String())
		}

		wasLow, wasFull = low, full
	}
}
