// Package membudget shares a node's free memory between its requests. A request claims memory
// before it allocates it, and is refused if there is too little. A reply stays claimed until it is written.
package membudget

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/segue-cluster/segue"
)

// Allowance is the memory that a claim gets in any case, so that a full node still serves small requests.
const Allowance = 64 << 10

// A Pool tracks the memory that all requests have claimed. It is safe for concurrent use. A nil pool refuses
// nothing.
type Pool struct {
	// Budget returns the bytes that all claims may hold now, or a negative number for no limit. Required.
	Budget func() int64
	// Refused is called for each refused reply. Optional.
	Refused func()

	claimed atomic.Int64
}

// A Claim is the memory of one request. It is not safe for concurrent use. A nil claim refuses nothing.
type Claim struct {
	Pool *Pool

	taken int64
	held  int64 // bytes reserved in the pool
	// The budget limits all claims together, and is negative if there is no limit. It is computed once per claim,
	// because a later reading would include this request's allocations and so count them twice.
	budget   int64
	measured bool
}

// Take adds to the claim, or returns [segue.ErrMemoryLimit].
func (c *Claim) Take(bytes int) error {
	err := c.Borrow(bytes)
	if err == nil && c != nil {
		c.taken += int64(bytes)
	}

	return err
}

// Borrow is like Take for temporary memory, which the request no longer uses by its next call of Take or Borrow.
// That call can therefore reuse the reservation.
func (c *Claim) Borrow(bytes int) error {
	if c == nil || c.Pool == nil {
		return nil
	}

	need := c.taken + int64(bytes)
	if need <= max(c.held, Allowance) || !c.Limited() {
		return nil
	}

	more := need - c.held
	if c.Pool.claimed.Add(more) > c.budget {
		others := c.Pool.claimed.Add(-more) - c.held

		return fmt.Errorf("%w: the request needs at least %d KiB, but %d KiB are available",
			segue.ErrMemoryLimit, need>>10+1, max(c.budget-others, 0)>>10)
	}

	c.held = need

	return nil
}

// Limited reports whether the claim can be refused.
func (c *Claim) Limited() bool {
	if c == nil || c.Pool == nil {
		return false
	}

	if !c.measured {
		c.measured, c.budget = true, c.Pool.Budget()
	}

	return c.budget >= 0
}

// Release returns all memory to the pool. The claim may be used again.
func (c *Claim) Release() {
	if c == nil {
		return
	}

	if c.held > 0 {
		c.Pool.claimed.Add(-c.held)
	}

	*c = Claim{Pool: c.Pool}
}

type claimKey struct{}

// With returns a context that carries the claim of its request.
func With(ctx context.Context, c *Claim) context.Context {
	return context.WithValue(ctx, claimKey{}, c)
}

// Of returns the claim of a context, or nil.
func Of(ctx context.Context) *Claim {
	c, _ := ctx.Value(claimKey{}).(*Claim)

	return c
}
