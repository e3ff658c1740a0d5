package host

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/clock"
	"github.com/segue-cluster/segue/internal/wire"
)

// Pacing of the state check.
const (
	StateCheckEvery  = 10 * time.Second // pause between passes
	stateCheckSlice  = time.Millisecond // work between rests
	stateCheckRest   = 49               // rest per unit of work: 2% of one core
	stateCheckBudget = 1000             // values visited under a shard's lock
)

// StateChecker finds processes whose state cannot be encoded before a stop depends on it.
type StateChecker struct {
	Host    *Host
	Started <-chan struct{} // closed when the host has its driver

	latest atomic.Pointer[Unencodable]

	// Only run uses these.
	results map[segue.ShardID]map[*process]stateResult // failures, and successes that were expensive
	worked  time.Duration                              // since the last rest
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
func (c *StateChecker) Summary() Unencodable {
	if u := c.latest.Load(); u != nil {
		return *u
	}

	return Unencodable{}
}

// Run checks changed shards periodically until ctx ends.
func (c *StateChecker) Run(ctx context.Context) error {
	select {
	case <-c.Started:
	case <-ctx.Done():
		return nil
	}

	c.results = map[segue.ShardID]map[*process]stateResult{}

	for clock.Pause(ctx, StateCheckEvery) {
		c.pass(ctx)
	}

	return nil
}

func (c *StateChecker) pass(ctx context.Context) {
	var u Unencodable

	for i := range c.Host.procs {
		shard := segue.ShardID(i)
		if c.Host.written[i].Swap(false) || len(c.results[shard]) > 0 {
			c.results[shard] = c.checkShard(ctx, shard)
		}

		for p, r := range c.results[shard] {
			if r.err == nil {
				continue
			}

			if u.Count++; u.Count == 1 || p.Addr.String() < u.Example {
				u.Example = p.Addr.String()
			}
		}
	}

	c.latest.Store(&u)
}

func (c *StateChecker) checkShard(ctx context.Context, shard segue.ShardID) map[*process]stateResult {
	var list []*process

	c.Host.driver.Inspect(shard, func(*handoff.Replica) { list = slices.Collect(c.Host.procs[shard].Values()) })

	results := map[*process]stateResult{}

	for _, p := range list {
		before := c.results[shard][p]

		r := c.check(ctx, p, before)
		if r.version != 0 || r.err != nil {
			results[p] = r
		}

		if r.err != nil && before.err == nil {
			c.Host.log.ErrorContext(ctx, "process state cannot be encoded and will not survive a stop", "process", p.Addr.String(), "err", r.err)
		}

		if c.worked >= stateCheckSlice {
			if !clock.Pause(ctx, stateCheckRest*c.worked) {
				break
			}

			c.worked = 0
		}
	}

	return results
}

// check returns the zero result for a process that need not be remembered. Small idle states
// are checked under the shard's lock, all others between two turns.
func (c *StateChecker) check(ctx context.Context, p *process, before stateResult) stateResult {
	var (
		result   stateResult
		deferred bool
	)

	began := time.Now()

	c.Host.driver.InspectAt(p.shard, p.Addr, func(r *handoff.Replica) {
		switch version, _ := r.Version(p.Addr); {
		case p.dropped || p.kind == nil || !r.Runs(p.Addr):
		case r.Works(p.Addr) || p.Chunked(): // another goroutine may be using the state
			result.version, deferred = version, true
		case version == before.version:
			result = before
		default:
			if err := p.checkState(stateCheckBudget); err != nil {
				result, deferred = stateResult{version, err}, wire.ClassOf(err) == wire.Budget
			}
		}
	})

	if c.worked += time.Since(began); !deferred {
		return result
	}

	turn, err := c.Host.CheckState(ctx, p.shard, p.Addr)

	switch {
	case errors.Is(err, segue.ErrNotFound):
		return stateResult{}
	case err != nil:
		c.Host.written[p.shard].Store(true) // try again in the next pass

		return before
	}

	c.worked += turn.Took

	return stateResult{result.version, turn.Unencodable}
}

// checkState is [wire.Check] for a process. A state that has not been decoded needs no check.
func (p *process) checkState(budget int) error {
	if p.State == nil {
		return nil
	}

	return wire.Check(p.State, budget)
}
