package memlimit

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/base/membudget"
)

const (
	pollEvery = 250 * time.Millisecond
	// Declining a shard frees the state received so far, so usage drops at once. The node still reports low memory
	// for this long, so that the leader learns of it and picks another target.
	declineFor = 10 * time.Second
	// Assumed ratio of the memory that an incoming record takes to its size. Decoding is charged separately.
	expansion = 2
	// The stacks and buffers of a watcher's or follower's connection.
	followerBytes = 32 << 10
)

// A Meter measures memory. Its methods may be called concurrently.
type Meter interface {
	// Usage returns the current reading without blocking.
	Usage() Usage
	// Charge reports an allocation that the reading may not show yet. A negative size cancels an earlier charge.
	Charge(bytes int)
	// Collect asks for a garbage collection at one of the next calls of Refresh.
	Collect()
	// CollectNow collects the garbage, so that the next reading omits all state that has left memory.
	CollectNow()
	// AwaitCollection collects the garbage at once if that has filled the memory.
	AwaitCollection()
	// Refresh does the slow part of measuring. It is called periodically, and fails if it cannot apply a changed limit.
	Refresh() error
}

// Func is a [Meter] whose readings are always current.
type Func func() (used, limit uint64)

// Usage implements [Meter].
func (f Func) Usage() Usage {
	used, limit := f()

	return Usage{Used: used, Limit: limit}
}

// Charge implements [Meter].
func (Func) Charge(int) {}

// Collect implements [Meter].
func (Func) Collect() {}

// CollectNow implements [Meter].
func (Func) CollectNow() {}

// AwaitCollection implements [Meter].
func (Func) AwaitCollection() {}

// Refresh implements [Meter].
func (Func) Refresh() error { return nil }

// A Governor decides which work fits the memory of a node. Its methods may be called concurrently. All its errors
// match [segue.ErrMemoryLimit].
type Governor struct {
	// Requests is the memory for admin and gateway requests, and for all replies that are not written yet.
	Requests *membudget.Pool
	// LastResort reports whether a moving shard or a missing mirror has no other node to go to. It is optional, and set before use.
	LastResort func() bool
	// Processors admits work to the CPUs. It is optional, and set before use.
	Processors *Processors

	meter    Meter
	level    atomic.Uint32 // of the latest reading
	limit    atomic.Uint64 // of the latest reading
	decoding atomic.Int64  // bytes reserved for the states that are being decoded
	copying  atomic.Int64  // bytes reserved for the copies that writes to large states make
	refusals atomic.Uint64
	outboxes growth

	mu       sync.Mutex // guards the fields below
	low      bool
	declined time.Time
}

// NewGovernor returns a governor that reads m.
func NewGovernor(m Meter) *Governor {
	g := &Governor{meter: m}
	g.Requests = &membudget.Pool{Budget: g.requestBudget, Refused: g.refusedTransient}
	g.Usage()

	return g
}

// requestBudget leaves half of the free memory for garbage that is not collected yet.
func (g *Governor) requestBudget() int64 {
	u := g.Usage()
	if u.Limit == 0 {
		return -1
	}

	return int64((u.Limit - min(u.Used, u.Limit)) / 2)
}

// Usage takes a reading.
func (g *Governor) Usage() Usage {
	u := g.meter.Usage()

	if level := u.Level(); level != g.Level() || u.Limit != g.Limit() {
		g.level.Store(uint32(level))
		g.limit.Store(u.Limit)
	}

	return u
}

// Level returns the level of the latest reading. It is cheap enough for every turn.
func (g *Governor) Level() Level { return Level(g.level.Load()) }

// Limited reports whether the latest reading had a limit.
func (g *Governor) Limited() bool { return g.Limit() > 0 }

// Limit returns the limit of the latest reading, or 0 for none.
func (g *Governor) Limit() uint64 { return g.limit.Load() }

// Capacity returns [Usage.Capacity] for the current reading.
func (g *Governor) Capacity() uint64 { return g.Usage().Capacity() }

// Charge is [Meter.Charge].
func (g *Governor) Charge(bytes int) { g.meter.Charge(bytes) }

// AwaitCollection paces work that is never refused and that makes much garbage. The runtime lets such work outrun a
// collector that lacks CPU time, and the heap then exceeds its limit.
func (g *Governor) AwaitCollection() { g.meter.AwaitCollection() }

// Refusals returns how many turns, new processes, followers and replies were refused.
func (g *Governor) Refusals() uint64 { return g.refusals.Load() }

func (g *Governor) refuse(u Usage) error {
	g.refusals.Add(1)

	return fmt.Errorf("%w (%s in use); retry later, add nodes or raise the limit", segue.ErrMemoryLimit, u)
}

// refusedTransient counts a refusal that can occur at a low level. Its cause may be garbage by now, which a node that refuses
// its work would not collect for minutes.
func (g *Governor) refusedTransient() {
	g.refusals.Add(1)
	g.meter.Collect()
}

func (g *Governor) admitBelow(level Level) error {
	if u := g.Usage(); u.Level() >= level {
		return g.refuse(u)
	}

	return nil
}

// AdmitProcess returns an error if no process may be created.
func (g *Governor) AdmitProcess() error { return g.admitBelow(Full) }

// AdmitFollower returns an error if no further watcher or follower may connect.
func (g *Governor) AdmitFollower() error {
	err := g.admitBelow(Crowded)
	if err == nil {
		g.Charge(followerBytes)
	}

	return err
}

// AdmitCached returns an error if the answers that are cached for watchers may not grow by this size.
func (g *Governor) AdmitCached(bytes int) error {
	if bytes <= membudget.Allowance {
		return nil
	}

	if u := g.Usage(); u.plus(uint64(bytes)).Level() >= Crowded {
		return g.refuse(u)
	}

	g.Charge(bytes)

	return nil
}

// AdmitState returns an error if incoming records of this size do not fit. As the last resort, a node accepts more
// than it would have created, so that a full node can hand its state to an empty one of the same size.
func (g *Governor) AdmitState(bytes uint64) error {
	u := g.Usage().plus(expansion * bytes)
	if u.Limit == 0 {
		return nil
	}

	if level := u.Level(); level < Low || (level < Congested && g.LastResort != nil && g.LastResort()) {
		g.Charge(int(expansion * bytes))

		return nil
	}

	g.mu.Lock()
	defer g.mu.Unlock()

	g.declined = time.Now()

	return fmt.Errorf("%w (%s with the incoming state)", segue.ErrMemoryLimit, u)
}

// Headroom returns [segue.ErrMemoryLimit] while shards and mirrors should go elsewhere.
func (g *Governor) Headroom() error {
	u := g.Usage()

	g.mu.Lock()
	defer g.mu.Unlock()

	g.low = u.Level() >= Low || (g.low && u.Level() >= Recovered)
	if g.low || time.Since(g.declined) < declineFor {
		return fmt.Errorf("%w (%s in use); add nodes or raise the limit", segue.ErrMemoryLimit, u)
	}

	return nil
}

// Run refreshes the meter and logs changes of memory pressure until ctx is done.
func (g *Governor) Run(ctx context.Context, log *slog.Logger) {
	var wasLow, wasFull bool

	for clock.Pause(ctx, pollEvery) {
		if err := g.meter.Refresh(); err != nil {
			log.ErrorContext(ctx, "failed to follow the container's memory limit", "err", err)
		}

		u, low := g.Usage(), g.Headroom() != nil
		full := u.Level() >= Full || (wasFull && low) // logged once per episode

		switch {
		case full && !wasFull:
			log.ErrorContext(ctx, "memory limit nearly reached; refusing new processes", "usage", u.String())
		case low && !wasLow:
			log.WarnContext(ctx, "low on memory; declining incoming shards and mirrors", "usage", u.String())
		case wasLow && !low:
			log.InfoContext(ctx, "memory headroom restored", "usage", u.String())
		}

		wasLow, wasFull = low, full
		g.outboxes.observe(u.Level())
	}
}
