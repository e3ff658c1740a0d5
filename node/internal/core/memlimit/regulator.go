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
	// unproven is the largest baseline of a function whose runs may be expensive: one that is idle or sluggish, or computes.
	unproven time.Duration
	computes bool
}

// The priorities.
var (
	Awaited    = Priority{initial: 8, tolerated: 50 * time.Millisecond, doubling: 40 * time.Millisecond, unproven: 200 * time.Millisecond}
	Background = Priority{initial: 1, tolerated: 10 * time.Millisecond, doubling: 80 * time.Millisecond, unproven: 100 * time.Millisecond}
	// Computation is the node's own background work, which is known to lengthen the queue.
	Computation = Priority{
		initial: 1, tolerated: Background.tolerated, doubling: Background.doubling, unproven: Awaited.unproven, computes: true,
	}
)

const (
	// For the time caution after a limit was lowered, it grows slowly.
	caution          = 2 * time.Second
	cautiousDoubling = 500 * time.Millisecond
	// A limit grows to this multiple of its use, so that no run waits when the load varies.
	headroom = 2
	// After this many readings without progress, one more run begins: the others may hang, or wait for it.
	stalledReadings = 16
	// After this many congested readings in a row, the likeliest culprit is cut. A single one may show a pause of the whole program.
	cutReadings = 2
	// After this many, every suspect is drained, and after twice as many also cut.
	drainReadings = 5
	// The reserve is this multiple of the usual load, because the regulator itself is late when other work fills the queue.
	reserveFactor = 64
	// A change in the queue shows reliably only after this many probes, each of which takes the queue's delay.
	probes = 3
	// A function has fallen behind if it has this many waiters for each run.
	behind = 4
)

// A regulator decides how many runs of each function may be under way. It has no clock or lock.
type regulator struct {
	runqueue.Reading

	elapsed time.Duration // since the previous reading
	watched time.Duration // the same without a calm pause, which earns a burst no slots

	functions []function
	delay     time.Duration // that of the reading, or 0 if it has no queue
	lasting   time.Duration // the shorter of the last two such delays
	peak      time.Duration // the longest such delay, which fades within [caution]
	cleared   time.Duration // since a suspect was last held back
	favored   *function     // see [regulator.favor]; may be nil
}

// A function is one function of the service, or one sort of the node's own work, at one priority.
type function struct {
	Priority
	throttle.Use
	evidence

	limit      int
	credit     float64       // the fraction of a slot by which the limit has grown
	cautious   time.Duration // what is left of [caution]
	recovering bool          // it has had waiters ever since a cut, and so grows slowly too
	stalled    int           // consecutive readings with waiters in which no run began or ended
	trial      trial
}

// A trial lasts while the queue is too long for a function. It is zero otherwise.
type trial struct {
	readings    int
	age         time.Duration
	limit, held int           // before the cut
	delay       time.Duration // the longest that lasted
	draining    bool          // no run begins above the floor, to see whether the queue remains
}

// fraction returns how far an average with the given time constant moves in the elapsed time.
func fraction(elapsed, constant time.Duration) float64 {
	return min(float64(elapsed)/float64(constant), 1)
}

// observe records a reading of the function's slots.
func (f *function) observe(u throttle.Use) {
	f.stalled++
	if u.Waiting == 0 || u.Served != f.Served || u.Held != f.Held {
		f.stalled = 0
	}

	f.recovering = f.recovering && u.Waiting > 0
	f.before, f.Use = f.Held+f.Waiting, u
}

// allowed returns how many runs may be under way until the next reading.
func (f *function) allowed(floor int) int {
	switch {
	case f.stalled >= stalledReadings:
		return max(f.Held, f.Lent/throttle.LoansPerSlot) + 1
	case f.trial.draining:
		return floor
	}

	return f.limit
}

// reserve returns the argument of [throttle.Slots.SetReserve].
func (f *function) reserve() int {
	if f.cautious > 0 || f.trial.draining {
		return 0
	}

	return int(reserveFactor * f.usual)
}

// floor is the limit that no strain lowers, so that no work starves.
func (r *regulator) floor() int { return max(r.Procs/2, 1) }

// excess counts the goroutines that wait for a processor, except the one that the reading itself displaced. Many
// short ones count as the few that would cause the same delay by computing.
func (r *regulator) excess() int {
	return max(min(r.Runnable-1, r.goroutines(r.Delay)), 0)
}

// goroutines returns how many cause the given delay by computing.
func (r *regulator) goroutines(delay time.Duration) int {
	return int(delay * time.Duration(r.Procs) / runqueue.TimeSlice)
}

// adjust sets the limit of each function.
func (r *regulator) adjust() {
	var delay time.Duration
	if r.excess() > 0 {
		delay = r.Delay
	}

	r.delay, r.lasting = delay, min(r.delay, delay)
	r.peak = max(r.delay, r.peak-time.Duration(float64(r.peak)*fraction(r.elapsed, caution)))
	r.weigh()
	r.favor()

	for i := range r.functions {
		f := &r.functions[i]
		f.cautious -= r.elapsed

		// One lucky probe does not end a drain.
		long := r.delay > f.tolerance()
		if (long && !r.spared(f)) || (f.trial.draining && r.delay > f.tolerated+f.baseline/2) {
			r.try(f)

			continue
		}

		f.trial = trial{}

		if f == r.favored || (!long && !r.standsBack(f)) {
			r.grow(f)
		}
	}

	if f := r.culprit(); f != nil && f.due(cutReadings) {
		r.cut(f)
	}
}

// try continues the trial of a function. One with its usual load is drained only if there is no suspect.
func (r *regulator) try(f *function) {
	t := &f.trial
	if t.readings > 0 {
		t.age += r.elapsed
	}

	t.readings++
	t.limit, t.held = max(t.limit, f.limit), max(t.held, f.Held)
	t.delay = max(t.delay, r.lasting)

	if f.due(drainReadings) && f.Held > r.floor() && (r.suspect(f) || r.cleared > maxPresumed) {
		t.draining = true

		if f.sluggish { // its runs may have become expensive
			f.baseline = 0
		}

		if f.due(2 * drainReadings) {
			r.cut(f)
		}
	}
}

// due reports whether a trial has lasted for so many readings. Beside other work, single probes vary widely, so a
// function that keeps up with its load is given several.
func (f *function) due(readings int) bool {
	if f.sluggish && f.trial.delay > maxPresumed { // readings are rare by then
		return true
	}

	return f.trial.readings >= readings && (f.trial.age >= probes*f.baseline || f.Waiting > behind*f.Held)
}

// fitting returns how many runs the function may have if it causes the whole delay of its trial.
func (f *function) fitting() int {
	return int(time.Duration(f.trial.held) * f.tolerance() / max(f.trial.delay, f.tolerance()))
}

// cut lowers a limit. At most the excess can be the function's fault, so one whose runs
// mostly block loses few slots.
func (r *regulator) cut(f *function) {
	r.disfavor(f)

	f.limit = min(f.limit, max(f.fitting(), f.trial.held-r.excess(), r.floor()))
	f.cautious, f.recovering = caution, true
}

// grow raises a limit towards the demand.
func (r *regulator) grow(f *function) {
	demand := max(headroom*(f.Held+f.Lent+f.Waiting), f.initial*r.Procs)
	// Many runs that usually wait may have begun to compute. The reserve serves them if they have not.
	unusual := headroom*f.usual > float64(f.initial*r.Procs) && f.limit > int(headroom*f.usual)
	// In a lull between two waves, runs that wait and then compute look cheap.
	unclear := (r.delay > f.tolerated && !r.waits(f)) || (r.strained() && f.Rate < f.usualRate && f.turnover(f.limit) > maxTurnover)

	if demand <= f.limit || (unusual && unclear) {
		return
	}

	doubling := max(f.doubling, probes*r.delay)
	if f.cautious > 0 || f.recovering {
		doubling = max(doubling, cautiousDoubling)
	}

	step, rest := math.Modf(f.credit + float64(f.limit)*fraction(r.watched, doubling))
	f.limit, f.credit = min(f.limit+int(step), demand), rest
}
