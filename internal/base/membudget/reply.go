package membudget

import (
	"fmt"
	"sync"

	"github.com/segue-cluster/segue"
)

const (
	// ReplyCopies is the memory that a reply needs while it is decoded and turned into JSON, as a multiple of its size.
	ReplyCopies = 4
	// A larger claim for a reply may use only half of the budget, so that slow readers leave room for other requests.
	largeReply = 1 << 20
)

// Count adds memory that cannot be refused to the claims of a pool. A negative size removes it again.
func (p *Pool) Count(bytes int) {
	if p != nil && bytes != 0 {
		p.claimed.Add(int64(bytes))
	}
}

// AdmitReply grows the claim to the given size for a reply, or returns [segue.ErrMemoryLimit]. The only claim of a pool is
// always admitted, so that even a full node serves large replies, one at a time.
func (c *Claim) AdmitReply(bytes int) error {
	if bytes > largeReply {
		return c.growReply(int64(bytes), 1)
	}

	return c.growReply(int64(bytes), 2)
}

// Overdraw is like [Claim.AdmitReply], with twice the budget. It is for the reply of a write that has run.
func (c *Claim) Overdraw(bytes int) error { return c.growReply(int64(bytes), 4) }

// growReply grows the claim if all claims then fit into the given number of halves of the budget.
func (c *Claim) growReply(need, halves int64) error {
	if c == nil || c.Pool == nil || need <= max(c.held, Allowance) {
		return nil
	}

	budget := c.Pool.Budget()

	for {
		all := c.Pool.claimed.Load()

		others := all - c.held
		if budget >= 0 && others > 0 && others+need > budget/2*halves {
			if c.Pool.Refused != nil {
				c.Pool.Refused()
			}

			return fmt.Errorf("%w: the reply needs %d KiB, but requests and unread replies hold %d KiB; "+
				"retry later, return less or raise the limit", segue.ErrMemoryLimit, need>>10, others>>10)
		}

		if c.Pool.claimed.CompareAndSwap(all, others+need) {
			c.held = need

			return nil
		}
	}
}

// Keep replaces all that was claimed by the size of a finished reply, which only remains to be written.
func (c *Claim) Keep(bytes int) {
	if c != nil && (c.held > 0 || bytes > Allowance) && c.Pool != nil {
		c.Pool.Count(bytes - int(c.held))
		c.taken, c.held = int64(bytes), int64(bytes)
	}
}

// A Shared claims the memory of one value while any client is being sent it. It is safe for concurrent use. A nil Shared
// refuses nothing.
type Shared struct {
	bytes int

	mu      sync.Mutex // guards the fields below
	claim   Claim
	clients int
}

// Share returns the claim for a value of the given size, or nil if the value is too small to need one.
func (p *Pool) Share(bytes int) *Shared {
	if bytes <= Allowance {
		return nil
	}

	return &Shared{bytes: bytes, claim: Claim{Pool: p}}
}

// Enter adds a client, which must then call Leave. It fails like [Claim.AdmitReply].
func (s *Shared) Enter() error {
	if s == nil {
		return nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	err := s.claim.AdmitReply(s.bytes)
	if err == nil {
		s.clients++
	}

	return err
}

// Leave removes a client.
func (s *Shared) Leave() {
	if s == nil {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	s.clients--
	if s.clients == 0 {
		s.claim.Release()
	}
}
