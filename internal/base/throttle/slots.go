package throttle

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/internal/base/percpu"
)

// newestPerSkip is how many of the newest waiters are served after the oldest ones had expired. In order of arrival
// alone, an overloaded handler would serve only callers that are about to leave.
const newestPerSkip = 8

// LoansPerSlot bounds the holders that have lent their slots. Beyond it only continuations begin, because all of them
// will need a slot again.
const LoansPerSlot = 4

// A Waiter is offered a slot. It returns false if it no longer needs one; otherwise [Slots.Leave] must follow.
type Waiter func() bool

// Slots is a semaphore whose limit can change. It is safe for concurrent use.
type Slots struct {
	free atomic.Int64 // the limit, less the holders, the waiters and the spares
	// spares lets each processor keep one unused slot while free is positive, so that short runs write no shared word.
	// Whoever finds free exhausted after changing either calls serve, which takes the spares back.
	spares *percpu.Values[spare]
	loans  atomic.Int64 // how many more holders may lend their slots before new work waits
	queued func()
	closed chan struct{}

	mu      sync.Mutex // guards the fields below
	limit   int
	waiting []Waiter
	ahead   []Waiter // served before waiting, in order of arrival
	served  uint64   // waiters that were offered a slot
	newest  int      // how many waiters are still to be taken from the back
	reserve int
	rate    float64 // of Leave, in about the last second
	rated   time.Time
}

// A spare is set while a processor keeps a slot.
type spare struct {
	atomic.Bool

	left atomic.Int64 // calls of Leave that the rate does not include yet
}

// A Use is a reading of [Slots].
type Use struct {
	Limit, Held, Waiting int
	Rate                 float64 // how many slots were freed in about the last second
	Lent                 int     // holders that have lent their slots, and are not counted in Held
	Served               uint64  // waiters that were offered a slot so far
}

// NewSlots returns a semaphore that calls queued whenever its queue ceases to be empty. That function must not block.
func NewSlots(limit int, queued func()) *Slots {
	s := &Slots{spares: percpu.New[spare](), queued: queued, closed: make(chan struct{})}
	s.SetLimit(limit)

	return s
}

// TryEnter takes a slot if one is free and has no waiter.
func (s *Slots) TryEnter() bool {
	for {
		free := s.free.Load()
		if free <= 0 || s.loans.Load() <= 0 {
			return false
		}

		if s.spares.Mine().Swap(false) {
			return true
		}

		if s.free.CompareAndSwap(free, free-1) {
			if free == 1 {
				s.serve()
			}

			return true
		}
	}
}

// Enter calls w when a slot is free: at once, or from a later call of another method.
func (s *Slots) Enter(w Waiter) { s.enqueue(&s.waiting, w) }

// EnterAhead is like [Slots.Enter] for the continuation of work that has begun, which overtakes new work.
func (s *Slots) EnterAhead(w Waiter) { s.enqueue(&s.ahead, w) }

func (s *Slots) enqueue(queue *[]Waiter, w Waiter) {
	s.mu.Lock()
	*queue = append(*queue, w)
	s.free.Add(-1)
	first := s.waiters() == 1
	s.mu.Unlock()

	if first {
		s.queued()
	}

	s.serve()
}

// Leave frees a slot.
func (s *Slots) Leave() {
	mine := s.spares.Mine()
	mine.left.Add(1)

	if s.free.Load() > 0 && !mine.Swap(true) {
		if s.free.Load() <= 0 {
			s.serve()
		}
	} else if s.free.Add(1) <= 0 {
		s.serve()
	}
}

// Do runs work in a slot. It runs work without one if s is nil or closed, or once cancel is closed.
func (s *Slots) Do(cancel <-chan struct{}, work func()) {
	if s != nil && (s.TryEnter() || s.await(s.Enter, cancel)) {
		defer s.Leave()
	}

	work()
}

// await blocks until the caller has a slot, and reports false if it gave up.
func (s *Slots) await(enter func(Waiter), cancel <-chan struct{}) bool {
	var decided atomic.Bool

	offered := make(chan struct{})

	enter(func() bool {
		defer close(offered)

		return !decided.Swap(true)
	})

	select {
	case <-offered:
	case <-s.closed:
	case <-cancel:
	}

	return decided.Swap(true)
}

// SetLimit changes the limit. Holders keep their slots.
func (s *Slots) SetLimit(limit int) {
	s.mu.Lock()
	s.free.Add(int64(limit - s.limit))
	s.loans.Add(LoansPerSlot * int64(limit-s.limit))
	s.limit = limit
	s.mu.Unlock()

	s.serve()
}

// SetReserve lets waiters exceed the limit, up to the given number of holders, while that many leave in a second. Work that
// slows down thus loses the reserve by itself, however late the limit is adjusted.
func (s *Slots) SetReserve(holders int) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.reserve = holders
}

func (s *Slots) full() bool {
	held := s.held()

	return held >= s.limit && (held >= s.reserve || float64(held) >= s.currentRate())
}

func (s *Slots) currentRate() float64 {
	now := time.Now()
	kept := math.Exp(-now.Sub(s.rated).Seconds())
	s.rate, s.rated = kept*s.rate, now

	for spare := range s.spares.All() {
		if spare.left.Load() > 0 {
			s.rate += float64(spare.left.Swap(0))
		}
	}

	return s.rate
}

// Close drops the waiters, ends the waits of [Slots.Do] and lifts the limit. It may be called once.
func (s *Slots) Close() {
	s.mu.Lock()
	s.free.Add(int64(s.waiters()))
	s.waiting, s.ahead = nil, nil
	s.mu.Unlock()

	s.SetLimit(math.MaxInt32)
	close(s.closed)
}

// Use takes a reading.
func (s *Slots) Use() Use {
	s.mu.Lock()
	defer s.mu.Unlock()

	u := Use{Limit: s.limit, Held: s.held(), Waiting: s.waiters(), Served: s.served, Rate: s.currentRate()}
	u.Lent = int(LoansPerSlot*int64(s.limit) - s.loans.Load())

	for spare := range s.spares.All() {
		if spare.Load() && u.Held > 0 {
			u.Held--
		}
	}

	return u
}

// held counts the holders and the spares.
func (s *Slots) held() int { return s.limit - int(s.free.Load()) - s.waiters() }

func (s *Slots) waiters() int { return len(s.waiting) + len(s.ahead) }

// serve offers the free slots to waiters.
func (s *Slots) serve() {
	for spare := range s.spares.All() {
		if spare.Load() && spare.Swap(false) {
			s.free.Add(1)
		}
	}

	skipped := 0

	for w := s.next(); w != nil; w = s.next() {
		if !w() {
			s.free.Add(1)

			skipped++
		}
	}

	if skipped > 1 {
		s.mu.Lock()
		s.newest = min(newestPerSkip, len(s.waiting))
		s.mu.Unlock()
	}
}

// next makes a waiter a holder, or returns nil.
func (s *Slots) next() (w Waiter) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.waiters() == 0 || s.full() || (len(s.ahead) == 0 && s.loans.Load() <= 0) {
		return nil
	}

	s.served++

	switch last := len(s.waiting) - 1; {
	case len(s.ahead) > 0:
		w, s.ahead[0] = s.ahead[0], nil
		s.ahead = s.ahead[1:]
	case last == 0:
		w = s.waiting[0]
		s.waiting, s.newest = nil, 0
	case s.newest > 0:
		w, s.waiting[last] = s.waiting[last], nil
		s.waiting = s.waiting[:last]
		s.newest--
	default:
		w, s.waiting[0] = s.waiting[0], nil
		s.waiting = s.waiting[1:]
	}

	return w
}
