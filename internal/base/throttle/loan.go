package throttle

import "sync"

// A Loan lets other work use the slot of a holder that waits. Waits may overlap, and may outlast the holder. Its methods
// may be called concurrently.
type Loan struct {
	// Slots is where the holder has its slot, or nil if it has none.
	Slots *Slots

	mu          sync.Mutex // guards the fields below
	waits       int
	lent, ended bool
	reclaiming  bool // a call of Reclaim waits for a slot
}

// Lend frees the slot until the matching call of [Loan.Reclaim]. Both do nothing if l is nil.
func (l *Loan) Lend() {
	if l == nil || l.Slots == nil {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	l.waits++

	if !l.lent && !l.ended {
		l.lent = true
		l.Slots.loans.Add(-1)
		l.Slots.Leave()
	}
}

// Reclaim ends a wait. If that was the last, it blocks until the holder has a slot again, so that holders whose waits
// end together do not all compute at once. Only one call blocks at a time: a second would wait for the holder's own slot.
func (l *Loan) Reclaim() {
	if l == nil || l.Slots == nil {
		return
	}

	l.mu.Lock()
	l.waits--
	due := l.due() && !l.reclaiming
	l.reclaiming = l.reclaiming || due
	l.mu.Unlock()

	if !due {
		return
	}

	entered := l.Slots.TryEnter() || l.Slots.await(l.Slots.EnterAhead, nil)

	l.mu.Lock()
	defer l.mu.Unlock()

	l.reclaiming = false

	switch {
	case !entered:
	case l.due():
		l.settle()
	default:
		l.Slots.Leave()
	}
}

// settle records that the holder has its slot again.
func (l *Loan) settle() {
	l.lent = false

	if l.Slots.loans.Add(1) == 1 || l.Slots.free.Load() <= 0 {
		l.Slots.serve()
	}
}

func (l *Loan) due() bool { return l.lent && l.waits == 0 }

// End returns the slot to its holder at once, even beyond the limit. It must precede the holder's [Slots.Leave].
func (l *Loan) End() {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.lent {
		l.Slots.free.Add(-1)
		l.settle()
	}

	l.ended = true
}
