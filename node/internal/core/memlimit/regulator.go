package memlimit

import (
	"math"
	"time"

	"github.com/segue-cluster/segue/internal/base/runqueue"
	"github.com/segue-cluster/segue/internal/base/throttle"
)

// A Priority says how readily one sort of work gets processors.
type Priority struct {
	initial   int           // slots for each processor, before any reading
	tolerated time.Duration // the scheduler's delay up to which the limit grows, and above which it shrinks
	// doubling is about the time in which the limit can double. A run that waits for I/O and then computes shows its
	// cost late, so the limit must not outrun that wait.
	doubling time.Duration
}

// The priorities.
var (
	Awaited    = Priority{initial: 8, tolerated: 50 * time.Millisecond, doubling: 40 * time.Millisecond}
	Background = Priority{initial: 1, tolerated: 10 * time.Millisecond, doubling: 80 * time.Millisecond}
)

const (
	// For the time caution after a limit was lowered, it grows slowly.
	caution          = 2 * time.Second
	cautiousDoubling = 500 * time.Millisecond
	// A limit grows to this multiple of its use, so that no run waits when the load varies.
	headroom = 2
	// How long the Go scheduler lets a goroutine compute before it preempts it.
	timeSlice = 10 * time.Millisecond
	// After this many readings without progress, one more run begins: the others may hang, or wait for it.
	stalledReadings = 16
	// The longest delay that counts as caused by the rest of the program.
	maxBaseline = 250 * time.Millisecond
)

// A regulator decides how many runs of each function may be under way. It has no clock or lock.
type regulator struct {
	runqueue.Reading

	functions []function
	baseline  time.Duration // the part of the delay that no limit can remove
}

// A function is one function of the service, or one sort of the node's own work, at one priority.
type function struct {
	Priority
	throttle.Use

	stalled      int           // consecutive readings with waiters in which no run began or ended
	cautious     time.Duration // what is left of [caution]
	distance     float64       // the recent difference between its runs and the goroutines that compute
	wasCongested bool          // at the previous reading, under the same limit; a single one may only show a pause of the whole program
	credit       float64       // the fraction of a slot by which the limit has grown
}

// observe records a reading of the function's slots.
func (f *function) observe(u throttle.Use) {
	f.stalled++
	if u.Waiting == 0 || u.Served != f.Served || u.Held != f.Held {
		f.stalled = 0
	}

	f.Use = u
}

// floor is the limit that no strain lowers, so that no work starves.
func (r *regulator) floor() int { return max(r.Procs/2, 1) }

// excess counts the goroutines that wait for a processor, except the one that the reading itself displaced. Many
// short ones count as the few that would cause the same delay by computing.
func (r *regulator) excess() int {
	return min(r.Runnable-1, int(r.Delay*time.Duration(r.Procs)/timeSlice))
}

func (r *regulator) congested(f *function) bool {
	return r.excess() > 0 && r.Delay > f.tolerated+2*r.baseline
}

// adjust sets the Limit of each function, given the time that the reading covers.
func (r *regulator) adjust(elapsed time.Duration) {
	culprit := r.culprit()
	if f := culprit; f != nil {
		// At most the excess can be its fault, so a function whose runs mostly block loses few slots.
		f.Limit = min(f.Limit, max(f.Held-r.excess(), (f.Held+1)/2, r.floor()))
		f.cautious = caution
	}

	waits, atFloor := false, true

	for i := range r.functions {
		f := &r.functions[i]
		f.cautious -= elapsed
		f.wasCongested = r.congested(f) && f != culprit

		if f.Waiting > 0 {
			waits, atFloor = true, atFloor && f.Held <= r.floor()
		}

		switch {
		case f.stalled >= stalledReadings && f.Limit <= f.Held:
			f.Limit = f.Held + 1
		case !r.congested(f):
			f.grow(max(headroom*(f.Held+f.Waiting), f.initial*r.Procs), elapsed)
		}
	}

	if (waits && atFloor) || r.Delay < r.baseline {
		r.baseline += (min(r.Delay, maxBaseline) - r.baseline) / 4
	}
}

// culprit returns the function whose limit must shrink, or nil. The runtime does not tell which goroutines compute, so
// it is the one whose number of runs has followed theirs most closely.
func (r *regulator) culprit() (best *function) {
	if r.Runnable == 0 {
		return nil
	}

	computing := r.Procs + r.excess()

	for i := range r.functions {
		f := &r.functions[i]
		f.distance += (math.Abs(float64(f.Held-computing)) - f.distance) / 8

		if r.congested(f) && f.Held > r.floor() && (best == nil || f.distance < best.distance) {
			best = f
		}
	}

	if best != nil && !best.wasCongested {
		return nil
	}

	return best
}

// grow raises the limit towards the demand.
func (f *function) grow(demand int, elapsed time.Duration) {
	if demand <= f.Limit {
		return
	}

	doubling := f.doubling
	if f.cautious > 0 {
		doubling = cautiousDoubling
	}

	step, rest := math.Modf(f.credit + float64(f.Limit)*min(float64(elapsed)/float64(doubling), 1))
	f.Limit, f.credit = min(f.Limit+int(step), demand), rest
}
