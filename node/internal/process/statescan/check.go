package statescan

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// Pacing of the state check.
const (
	CheckEvery  = 10 * time.Second // pause between passes
	checkSlice  = time.Millisecond // work between rests
	checkRest   = 49               // rest per unit of work: 2% of one core
	checkBudget = 1000             // values visited under a shard's lock
)

// Checker finds processes whose state cannot be encoded, so that operators learn of them before a stop of the node
// would lose them.
type Checker struct {
	Host    Host
	Log     *slog.Logger
	Started <-chan struct{} // closed when the host has its driver

	latest atomic.Pointer[Unencodable]

	// Only the goroutine of Run uses these fields.
	results map[segue.ShardID]map[*host.Entry]stateResult // failures, and successes that were expensive
	worked  time.Duration                                 // time spent since the last rest
}

// stateResult is the outcome of checking one version of a process.
type stateResult struct {
	version uint64
	err     error
}

// Unencodable summarizes a pass.
type Unencodable struct {
	Count   int
	Example string // the lowest address
}

// Summary returns the result of the latest pass.
func (c *Checker) Summary() Unencodable {
	if u := c.latest.Load(); u != nil {
		return *u
	}

	return Unencodable{}
}

// Run checks changed shards periodically until ctx ends.
func (c *Checker) Run(ctx context.Context) error {
	select {
	case <-c.Started:
	case <-ctx.Done():
		return nil
	}

	c.results = map[segue.ShardID]map[*host.Entry]stateResult{}

	for clock.Pause(ctx, CheckEvery) {
		c.pass(ctx)
	}

	return nil
}

func (c *Checker) pass(ctx context.Context) {
	var u Unencodable

	for i := range c.Host.Shards() {
		shard := segue.ShardID(i)
		if c.Host.Written(shard).Swap(false) || len(c.results[shard]) > 0 {
			c.results[shard] = c.checkShard(ctx, shard)
		}

		for p, r := range c.results[shard] {
			if r.err == nil {
				continue
			}

			u.Count++
			if u.Count == 1 || p.Addr.String() < u.Example {
				u.Example = p.Addr.String()
			}
		}
	}

	c.latest.Store(&u)
}

func (c *Checker) checkShard(ctx context.Context, shard segue.ShardID) map[*host.Entry]stateResult {
	results := map[*host.Entry]stateResult{}

	for _, p := range entries(c.Host, shard, encodable) {
		before := c.results[shard][p]

		r := c.check(ctx, p, before)
		if r.version != 0 || r.err != nil {
			results[p] = r
		}

		if r.err != nil && before.err == nil {
			c.Log.ErrorContext(ctx, "process state cannot be encoded and will not survive a stop", "process", p.Addr.String(), "err", r.err)
		}

		if c.worked >= checkSlice {
			if !clock.Pause(ctx, checkRest*c.worked) {
				break
			}

			c.worked = 0
		}
	}

	return results
}

// check tests whether the state of a process can be encoded. It returns the zero value if the result need not be
// kept in c.results. Small idle states are checked under the shard's lock, all others between two turns.
func (c *Checker) check(ctx context.Context, p *host.Entry, before stateResult) stateResult {
	var (
		result   stateResult
		deferred bool
	)

	began := time.Now()

	c.Host.Driver().InspectAt(p.Shard(), p.Addr, func(r *handoff.Replica) {
		switch version, _ := r.Version(p.Addr); {
		case p.Dropped() || p.Checked&encodable != 0 || p.Kind() == nil || !r.Runs(p.Addr):
		case r.Works(p.Addr) || p.Chunked(): // another goroutine may be using the state
			result.version, deferred = version, true
		case version == before.version:
			result = before
		default:
			if err := p.CheckState(checkBudget); err != nil {
				result, deferred = stateResult{version, err}, wire.ClassOf(err) == wire.Budget
			} else {
				p.Checked |= encodable
			}

			estimateIdle(p) // marks a small state, which the size scan before a rollout can then skip
		}
	})

	c.worked += time.Since(began)
	if !deferred {
		return result
	}

	turn, err := Check(ctx, c.Host, p.Shard(), p.Addr)

	switch {
	case errors.Is(err, segue.ErrNotFound):
		return stateResult{}
	case err != nil:
		c.Host.Written(p.Shard()).Store(true) // try again in the next pass

		return before
	}

	c.worked += turn.Took

	return stateResult{result.version, turn.Unencodable}
}

// A Result is the outcome of [Check].
type Result struct {
	Unencodable error
	Took        time.Duration
}

// Check finds out, between two turns and without encoding it, whether a state can be encoded. It fails
// with [segue.ErrNotFound] if the process has ended.
func Check(ctx context.Context, h Host, shard segue.ShardID, addr segue.Address) (*Result, error) {
	r := &Result{}

	err := h.Inspect(ctx, shard, addr, host.AsIs, func(p *host.Entry) {
		began := time.Now()

		if !p.Assembling() { // while chunks or deltas are being merged, a worker may be using the state
			r.Unencodable = p.CheckState(math.MaxInt)
		}

		r.Took = time.Since(began)
	})
	if err != nil {
		return nil, err
	}

	return r, nil
}
