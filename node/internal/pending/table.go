package pending

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
)

// Outcome is what became of a request at one node.
type Outcome struct {
	Reply    handoff.Reply
	Token    segue.Token
	Refusal  segue.Code // it was not run
	Detail   string
	Redirect bool // ask owner
	Owner    segue.NodeID
	Epoch    segue.Epoch
}

// fill sets o to the outcome that an effect tells.
func (o *Outcome) fill(e *handoff.Effect, v *handoff.View, token func(handoff.Token) segue.Token) {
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

// Waiter is a caller at this node who waits for an outcome.
type Waiter struct {
	Outcome Outcome // that came
	// signal says that the outcome is there or, false and at most once before that,
	// that it takes long.
	signal chan bool
	row    uint32 // for its tickets
}

// NewWaiter returns a reusable waiter.
func NewWaiter() Waiter { return Waiter{signal: make(chan bool, 2), row: rand.Uint32N(stripes)} }

// Table are those who wait for an outcome at this node.
//
// A caller at this node waits for nothing but the outcome at first: most are answered
// long before their time is over or their context ends, and to wait for the latter is
// dear where callers share it. Who still waits at the second scan after that is told to
// mind both.
type Table struct {
	rows      [stripes]stripe
	outcomes  sync.Pool   // of *outcome, while they are given
	scanDue   atomic.Bool // a scan is due
	scanTimer *time.Timer
}

const stripes = 64

// scanInterval is the time between two scans. A caller whose time is over sooner
// than the second one minds it from the beginning.
const scanInterval = 5 * time.Millisecond

type stripe struct {
	mu    sync.Mutex // guards the fields below
	slots []slot
	free  []uint32 // slots without a ticket
	_     [72]byte // keeps rows in separate cache lines
}

// slot is the place of one ticket. A ticket is made of the use of the slot, its
// number in the row, and the number of the row.
type slot struct {
	uses   uint32
	seen   uint8          // by how many scans, as far as it matters
	waiter *Waiter        // at this node; nil if then is set or nobody waits
	then   func(*Outcome) // is given the outcome, once, and must not keep it or block
}

// NewTable returns an empty table.
func NewTable() *Table {
	t := &Table{}
	t.scanTimer = time.AfterFunc(time.Hour, t.scan)
	t.scanTimer.Stop()

	return t
}

// Add returns a ticket for a request to a shard, whose outcome goes to w or,
// without one, to f.
func (t *Table) Add(shard segue.ShardID, w *Waiter, f func(*Outcome)) handoff.Ticket {
	number := uint64(shard % stripes)
	if w != nil { // waiters are pooled per processor, so its cache probably has their row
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
	s.uses = max(s.uses+1, 1) // ticket 0 is nobody's
	s.seen, s.waiter, s.then = 0, w, f
	id := uint64(s.uses)<<32 | uint64(i)*stripes | number

	r.mu.Unlock()

	return handoff.Ticket(id)
}

// remove empties the slot of a ticket, and returns its waiter. It reports false
// if the ticket was used before.
func (t *Table) remove(id handoff.Ticket) (w *Waiter, then func(*Outcome), ok bool) {
	r := &t.rows[id%stripes]
	i := uint32(id) / stripes

	r.mu.Lock()
	defer r.mu.Unlock()

	if int(i) >= len(r.slots) {
		return nil, nil, false
	}

	s := &r.slots[i]
	if s.uses != uint32(id>>32) || s.waiter == nil && s.then == nil {
		return nil, nil, false
	}

	w, then = s.waiter, s.then
	s.waiter, s.then = nil, nil
	r.free = append(r.free, i)

	return w, then, true
}

// Complete gives the outcome of an effect to whoever waits for it.
func (t *Table) Complete(e *handoff.Effect, v *handoff.View, token func(handoff.Token) segue.Token) {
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

// Wait returns when w has got the outcome of its ticket. It reports false if the
// caller's time was over first: now until most have passed, which is at until.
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
		for !<-w.signal { // it comes at this moment
		}

		return true
	}

	select {
	case <-w.signal: // nobody reads it any more
	default:
	}

	return false
}

// scheduleScan sees to it that there is a scan.
func (t *Table) scheduleScan() {
	if !t.scanDue.Load() && t.scanDue.CompareAndSwap(false, true) {
		t.scanTimer.Reset(scanInterval)
	}
}

// scan tells those who were there at the last scan that it takes long.
func (t *Table) scan() {
	t.scanDue.Store(false) // first: who is not seen now asks for the next scan

	waiting := false

	for i := range t.rows {
		waiting = t.rows[i].scan() || waiting
	}

	if waiting {
		t.scheduleScan()
	}
}

// scan reports whether there is somebody for the next scan.
func (r *stripe) scan() (waiting bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for i := range r.slots {
		s := &r.slots[i]
		if s.waiter == nil || s.seen == 2 {
			continue
		}

		if s.seen++; s.seen == 2 {
			s.waiter.signal <- false // has room
		} else {
			waiting = true
		}
	}

	return waiting
}

// Cleared returns the waiter without its outcome, for reuse.
func (w *Waiter) Cleared() Waiter { return Waiter{signal: w.signal, row: w.row} }
