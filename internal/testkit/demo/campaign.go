package demo

import (
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue/examples/donation/ledger"
)

// A campaign is the clients' record of their requests to one process of the donation example. Such a process
// accepts donations, and sponsors' offers, which stay open until a timer expires them. A campaign is safe for
// concurrent use.
type campaign struct {
	key string

	mu        sync.Mutex // guards the fields below
	donations account
	granted   []uint64 // IDs of acknowledged grants: donations that other campaigns send to this one
	offers    account
	offered   time.Time // time by which the latest offer must have expired
}

// An account issues consecutive IDs from 1, and tracks the outcomes of their requests.
type account struct {
	last   uint64   // last ID issued
	acked  uint64   // number of ids that were acknowledged
	unsure []uint64 // ids whose requests failed: they may have taken effect
}

// A history is a campaign's reply to the query "history".
type history struct {
	Cents   int64         `json:"cents"`
	Donated ledger.Ledger `json:"donated"`
	Offers  []uint64      `json:"offers"`
	Expired ledger.Ledger `json:"expired"`
}

// take issues the next ID of an account.
func (c *campaign) take(a *account) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()

	a.last++

	return a.last
}

// settle records the outcome of the request with the given ID.
func (c *campaign) settle(a *account, id uint64, acked bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if acked {
		a.acked++
	} else {
		a.unsure = append(a.unsure, id)
	}
}

// settleGrant records the outcome of asking another campaign to donate to c. An acknowledged grant may still be in
// transit.
func (c *campaign) settleGrant(id uint64, acked bool) {
	if !acked {
		c.settle(&c.donations, id, false)

		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	c.granted = append(c.granted, id)
}

// isSettled reports whether all offers of the campaign have expired and all grants to it have arrived.
func (c *campaign) isSettled(h *history) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	return len(h.Offers) == 0 && !slices.ContainsFunc(c.granted, func(id uint64) bool { return !h.Donated.Has(id) })
}

// acked returns how many donations were acknowledged.
func (c *campaign) acked() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()

	return c.donations.acked
}

// takeOffer issues the ID of an offer that expires by until. It returns 0 while the previous offer may be open,
// because a campaign allows only a few open offers.
func (c *campaign) takeOffer(now, until time.Time) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()

	if now.Before(c.offered) {
		return 0
	}

	c.offered = until
	c.offers.last++

	return c.offers.last
}

// cents returns the amount of a donation. Amounts vary by ID, so that the total serves as a checksum.
func cents(id uint64) int64 { return 100 + int64(id%97) }

// A verdict holds the results of checking one or more campaigns.
type verdict struct {
	writes   Writes
	timers   Timers
	messages Messages
}

func (v *verdict) add(o verdict) {
	v.writes.Acknowledged += o.writes.Acknowledged
	v.writes.Lost += o.writes.Lost
	v.writes.Duplicated += o.writes.Duplicated
	v.timers.Set += o.timers.Set
	v.timers.Fired += o.timers.Fired
	v.timers.Lost += o.timers.Lost
	v.timers.Duplicated += o.timers.Duplicated
	v.messages.Sent += o.messages.Sent
	v.messages.Arrived += o.messages.Arrived
	v.messages.Lost += o.messages.Lost
	v.messages.Duplicated += o.messages.Duplicated
}

// judge compares the acknowledged requests with the campaign's history. Call it once all offers should have
// expired and all grants arrived.
func (c *campaign) judge(h *history) verdict {
	c.mu.Lock()
	defer c.mu.Unlock()

	var v verdict

	v.writes.Acknowledged = c.donations.acked + c.offers.acked
	v.writes.Lost, v.writes.Duplicated = c.donations.compare(&h.Donated)

	// Grants take their IDs from the donations, so the counts above include them. Report a lost or duplicated
	// grant as a message instead of a write.
	v.messages = c.grants(&h.Donated)
	v.writes.Lost -= v.messages.Lost
	v.writes.Duplicated -= v.messages.Duplicated

	// An offer that is still open was written, but its timer has not fired. Count it as present here, and as a
	// lost timer below.
	all := ledger.Ledger{Ranges: slices.Clone(h.Expired.Ranges)}
	for _, id := range h.Offers {
		// Add fails if the set has too many separate ranges. Issued IDs are consecutive, so this is counted as an
		// offer that no client made.
		if err := all.Add(id); err != nil {
			v.writes.Duplicated++
		}
	}

	lost, twice := c.offers.compare(&all)
	v.writes.Lost += lost
	v.writes.Duplicated += twice

	v.timers.Set, v.timers.Fired = c.offers.acked, h.Expired.Len()
	v.timers.Lost = uint64(len(h.Offers))
	v.timers.Duplicated = h.Expired.Again

	// The total can be wrong even if the IDs are right.
	var sum int64

	for _, r := range h.Donated.Ranges {
		for id := r.First; id <= min(r.Last, c.donations.last); id++ {
			sum += cents(id)
		}
	}

	switch {
	case h.Cents < sum:
		v.writes.Lost++
	case h.Cents > sum:
		v.writes.Duplicated++
	}

	return v
}

// grants counts the arrived, lost and duplicated grants to c. The caller must hold c.mu.
func (c *campaign) grants(there *ledger.Ledger) Messages {
	m := Messages{Sent: uint64(len(c.granted))}

	for _, id := range c.granted {
		if there.Has(id) {
			m.Arrived++
		} else {
			m.Lost++
		}
	}

	for _, id := range there.Twice {
		if slices.Contains(c.granted, id) {
			m.Duplicated++
		}
	}

	return m
}

// compare checks the account against there, the set of IDs that the process has recorded. It counts the
// acknowledged IDs that the set lacks, and the IDs that the set has twice or that were never issued.
func (a *account) compare(there *ledger.Ledger) (lost, twice uint64) {
	known := uint64(0)

	for _, r := range there.Ranges {
		if first, last := max(r.First, 1), min(r.Last, a.last); first <= last {
			known += last - first + 1
		}
	}

	missing := a.last - known // issued IDs that the process has not recorded

	for _, id := range a.unsure {
		if !there.Has(id) {
			missing--
		}
	}

	return missing, there.Again + there.Len() - known
}
