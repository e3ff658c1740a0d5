package pending

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/membudget"
	"github.com/segue-cluster/segue/internal/base/syncmap"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// An Outcome is one node's response to a request: a reply, a refusal or a redirect.
type Outcome struct {
	Reply    handoff.Reply
	Token    segue.Token
	Refusal  segue.Code // set if the request was refused
	Detail   string
	Redirect bool // the request must be sent to Owner
	Owner    segue.NodeID
	Epoch    segue.Epoch
}

// fill sets o from a reply, refusal or redirect effect.
func (o *Outcome) fill(e *handoff.Effect, v *view.View, token func(view.Token) segue.Token) {
	*o = Outcome{Owner: v.Owner.Node, Epoch: v.Epoch}

	switch e.Kind {
	case handoff.EffectReply:
		o.Reply, o.Token = e.Reply, token(e.Token)
	case handoff.EffectRefuse:
		o.Refusal, o.Detail = e.Refusal, e.Detail
	case handoff.EffectRedirect:
		o.Redirect = true
	case handoff.EffectRun, handoff.EffectFreeze, handoff.EffectActivate, handoff.EffectRestore, handoff.EffectDrop,
		handoff.EffectSend, handoff.EffectAbort, handoff.EffectCommit, handoff.EffectFlipping, handoff.EffectLost,
		handoff.EffectEnded, handoff.EffectQuarantine, handoff.EffectStill, handoff.EffectLater, handoff.EffectOutOfSync,
		handoff.EffectPieces, handoff.EffectPiece, handoff.EffectMerge, handoff.EffectAnnounce, handoff.EffectPack, handoff.EffectCheck:
	}
}

// A Waiter receives the outcome for a local caller.
type Waiter struct {
	Outcome Outcome // valid once [Table.Wait] has reported true
	// signal receives true when Outcome is set. Before that it may receive false once, if the request is slow.
	signal chan bool
	row    uint32 // the stripe that holds the waiter's requests
}

// NewWaiter returns a reusable waiter.
func NewWaiter() Waiter { return Waiter{signal: make(chan bool, 2), row: rand.Uint32N(stripes)} }

// A Table holds the requests that await an outcome on this node. A [handoff.Ticket] is their correlation ID.
//
// At first a local caller waits only for its outcome. Most outcomes arrive long before the deadline, and selecting
// on a context that many callers share is expensive. A timer scans the table periodically, and tells a caller that
// two scans have found waiting to watch its deadline and context too.
type Table struct {
	rows      [stripes]stripe
	outcomes  sync.Pool   // reusable *Outcome values for callbacks
	scanDue   atomic.Bool // a scan is due
	scanTimer *time.Timer
	held      syncmap.Map // weak pointer to the first byte of a reply -> *membudget.Claim

	Memory *membudget.Pool // for [Table.Hold]; optional, and set before use
}

const stripes = 64

// scanInterval is the time between two scans. A caller whose deadline is within two intervals watches it from the
// start.
const scanInterval = 5 * time.Millisecond

type stripe struct {
	mu    sync.Mutex // guards the fields below
	slots []slot
	free  []uint32 // indexes of unused slots
	_     [72]byte // keeps rows in separate cache lines
}

// A slot holds one pending request. Its ticket combines the slot's use count, its index and the index of its
// stripe.
type slot struct {
	uses   uint32
	seen   uint8          // number of scans that have seen the request, up to 2
	waiter *Waiter        // the local caller; nil if the slot has a callback or is free
	then   func(*Outcome) // called once with the outcome; must not retain it or block
}

// NewTable returns an empty table.
func NewTable() *Table {
	t := &Table{}
	t.scanTimer = time.AfterFunc(time.Hour, t.scan)
	t.scanTimer.Stop()

	return t
}

// Add registers a request to a shard and returns its ticket. The outcome goes to w, or to f if w is nil.
func (t *Table) Add(shard segue.ShardID, w *Waiter, f func(*Outcome)) handoff.Ticket {
	number := uint64(shard % stripes)
	if w != nil { // waiters are pooled per CPU, so their stripe is probably in that CPU's cache
		number = uint64(w.row)
	}

	r := &t.rows[number]

	r.mu.Lock()

	var i uint32
	if n := len(r.free); n > 0 {
		i, r.free = r.free[n-1], r.free[:n-1]
	} else {
		i = uint32(len(r.slots))
		r.slots = append(r.slots, slot{})
	}

	s := &r.slots[i]
	s.uses = max(s.uses+1, 1) // skips 0 on overflow, because ticket 0 means no caller
	s.seen = 0
	s.waiter = w
	s.then = f
	id := uint64(s.uses)<<32 | uint64(i)*stripes | number

	r.mu.Unlock()

	return handoff.Ticket(id)
}

// remove frees the slot of a ticket, and returns its waiter or callback. It reports false if the ticket was
// already removed.
func (t *Table) remove(id handoff.Ticket) (w *Waiter, then func(*Outcome), ok bool) {
	r := &t.rows[id%stripes]
	i := uint32(id) / stripes

	r.mu.Lock()
	defer r.mu.Unlock()

	if int(i) >= len(r.slots) {
		return nil, nil, false
	}

	s := &r.slots[i]
	if s.uses != uint32(id>>32) || (s.waiter == nil && s.then == nil) {
		return nil, nil, false
	}

	w, then = s.waiter, s.then
	s.waiter, s.then = nil, nil
	r.free = append(r.free, i)

	return w, then, true
}

// Complete passes the outcome of an effect to its waiter or callback, if the request is still pending.
func (t *Table) Complete(e *handoff.Effect, v *view.View, token func(view.Token) segue.Token) {
	if reply := e.Reply.Body.Bytes; len(reply) > membudget.Allowance {
		t.release(weak.Make(&reply[0]))
	}

	w, then, ok := t.remove(e.Ticket)

	switch {
	case !ok:
	case w != nil:
		w.Outcome.fill(e, v, token)
		w.signal <- true
	default:
		o, ok := t.outcomes.Get().(*Outcome)
		if !ok {
			o = new(Outcome)
		}

		o.fill(e, v, token)
		then(o)

		*o = Outcome{}
		t.outcomes.Put(o)
	}
}

// Wait blocks until w has the outcome of a ticket. It reports false if ctx ends or the deadline passes first. The
// deadline is given both as the remaining time, most, and as an instant, until.
func (t *Table) Wait(ctx context.Context, id handoff.Ticket, w *Waiter, most time.Duration, until time.Time) bool {
	if most > 2*scanInterval {
		t.scheduleScan()

		if <-w.signal {
			return true
		}
	}

	timer := time.NewTimer(time.Until(until))
	defer timer.Stop()

	for waits := true; waits; {
		select {
		case there := <-w.signal:
			if there {
				return true
			}
		case <-ctx.Done():
			waits = false
		case <-timer.C:
			waits = false
		}
	}

	if _, _, left := t.remove(id); !left {
		for !<-w.signal { // Complete has removed the ticket and is about to signal
		}

		return true
	}

	select {
	case <-w.signal: // discard a scan's signal before w is reused
	default:
	}

	return false
}

// scheduleScan starts the scan timer unless a scan is already due.
func (t *Table) scheduleScan() {
	if !t.scanDue.Load() && t.scanDue.CompareAndSwap(false, true) {
		t.scanTimer.Reset(scanInterval)
	}
}

// scan signals the waiters that were already waiting at the previous scan.
func (t *Table) scan() {
	t.scanDue.Store(false) // first, so that a waiter that this scan misses schedules the next one

	waiting := false

	for i := range t.rows {
		waiting = t.rows[i].scan() || waiting
	}

	if waiting {
		t.scheduleScan()
	}
}

// scan signals the stripe's slow waiters, and reports whether any waiter needs another scan.
func (r *stripe) scan() (waiting bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for i := range r.slots {
		s := &r.slots[i]
		if s.waiter == nil || s.seen == 2 {
			continue
		}

		s.seen++
		if s.seen == 2 {
			s.waiter.signal <- false // never blocks: the channel is buffered
		} else {
			waiting = true
		}
	}

	return waiting
}

// Cleared returns the waiter without its outcome, for reuse.
func (w *Waiter) Cleared() Waiter { return Waiter{signal: w.signal, row: w.row} }
