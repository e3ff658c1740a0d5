package lease

import (
	"sync"
	"sync/atomic"
	"time"
)

// RenewEvery is the interval between renewals of a lease, unless it is shortened.
const RenewEvery = 500 * time.Millisecond

// renewalsPerLease scales the interval to a shortened lease.
const renewalsPerLease = 10

// A Holder is one incarnation's lease. It is safe for concurrent use, and its readers take no lock.
type Holder struct {
	mu       sync.Mutex // guards the three fields below, and writes to the others
	length   time.Duration
	interval time.Duration // between renewals
	sent     int64         // when the request for the latest lease was sent

	end       atomic.Int64 // when the lease expires
	sureUntil atomic.Int64 // until when the node cannot have been fenced
	outage    atomic.Int64 // total time between leases
}

// NewHolder returns a Holder that has no lease yet.
func NewHolder(length time.Duration) *Holder { return &Holder{length: length, interval: RenewEvery} }

// Shorten limits the current lease and all later ones. A lease never grows again, because a leader may rely on
// the shorter length from the moment that Shorten returns.
func (h *Holder) Shorten(length time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.length = min(h.length, length)
	h.interval = min(h.interval, length/renewalsPerLease)
	h.end.Store(min(h.end.Load(), h.sent+int64(usable(h.length))))
}

// Length returns how long a leader must wait after a renewal.
func (h *Holder) Length() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()

	return h.length
}

// Interval returns the time between two renewals.
func (h *Holder) Interval() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()

	return h.interval
}

// Extend records a grant, and reports whether it ends a time without a lease. The lease counts from when the
// request was sent, so it ends here before it ends on the leader, which fences after fenceAfter of silence.
func (h *Holder) Extend(sent int64, fenceAfter time.Duration, now int64) (acquired bool) {
	h.mu.Lock()
	defer h.mu.Unlock()

	had := h.Leased(now)
	if without, before := h.Unleased(now); before {
		h.outage.Add(int64(without)) // before end, so that a reader of the new lease also sees the outage
	}

	h.sent = sent
	h.end.Store(sent + int64(usable(h.length)))
	h.sureUntil.Store(sent + int64(usable(fenceAfter)))

	return !had && h.Leased(now)
}

// Leased reports whether the node may serve.
func (h *Holder) Leased(now int64) bool { return now < h.end.Load() }

// Doubtful reports whether the node has been out of contact for long enough to have been fenced.
func (h *Holder) Doubtful(now int64) bool { return now >= h.sureUntil.Load() }

// Unleased returns how long the node has been without a lease: 0 while it has one, and false if it never had one.
func (h *Holder) Unleased(now int64) (time.Duration, bool) {
	end := h.end.Load()

	return max(0, time.Duration(now-end)), end != 0
}

// Outage returns the total time without a lease between the first and the latest lease.
func (h *Holder) Outage() time.Duration { return time.Duration(h.outage.Load()) }

// usable returns the part of a period that the holder may use. The last tenth is a margin for clock drift.
func usable(period time.Duration) time.Duration { return period * 9 / 10 }
