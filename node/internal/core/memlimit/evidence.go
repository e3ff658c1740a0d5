package memlimit

import (
	"math"
	"time"
)

const (
	// The longest delay from which a function is excused by its usual load alone. Its runs may have become expensive.
	maxPresumed = time.Second
	// A function is sluggish if its runs take longer than this at its present rate. A burst of background work may be late, and
	// gets a fraction of that.
	maxTurnover     = 1250 * time.Millisecond
	burstStrictness = 3
	// Runs that outlast a drain of this length, and far outnumber the queue, are presumed to wait.
	maxDrain = 1500 * time.Millisecond
	// An undone cut may raise a limit by this factor.
	catchUp = 4
	// The time constants with which the usual load is learned, and with which a baseline is forgotten after cuts and otherwise.
	learning   = time.Second
	doubting   = 10 * time.Second
	forgetting = time.Minute
)

// evidence says whether a function causes the queue. The runtime does not tell which goroutines compute, so it is
// inferred from the number of runs.
type evidence struct {
	before    int           // its runs and waiters at the previous reading
	usual     float64       // its runs while there is no queue
	usualRate float64       // its rate at those times
	distance  float64       // the recent difference between its runs and the goroutines that compute
	cleared   time.Duration // since it was last a suspect
	baseline  time.Duration // the delay that other work causes
	sluggish  bool          // it has a backlog, and its runs may be more work for the processors than [maxTurnover]
	surge     float64       // by how much its runs and waiters have recently grown
}

// tolerance is the delay up to which the function is not limited. It may add as much as other work causes.
func (f *function) tolerance() time.Duration { return f.tolerated + 2*f.baseline }

// turnover returns how long so many runs take at the function's present rate. They cannot be more work for the processors than that.
func (f *function) turnover(runs int) time.Duration {
	return time.Duration(min(float64(runs)/max(f.Rate, math.SmallestNonzeroFloat32), time.Hour.Seconds()) * float64(time.Second))
}

// strained reports whether the queue has recently been long enough to put a lease at risk if it grew.
func (r *regulator) strained() bool { return r.peak > Awaited.unproven }

func (r *regulator) computing() int { return r.Procs + r.excess() }

// waits reports whether most runs of a function are outside the queue.
func (r *regulator) waits(f *function) bool { return f.Held > 2*(r.Runnable+r.Procs) }

// drained reports whether a function has too few runs to cause the queue. One run may start many goroutines, so above
// the floor the queue must also have outlasted most of them.
func (r *regulator) drained(f *function) bool {
	return f.Held <= r.floor() || (f.trial.draining && f.Held <= min(f.trial.held, r.computing())/4 && r.delay >= f.trial.delay/2)
}

// asUsual reports whether a function has about as many runs as it keeps under way without a queue.
func (r *regulator) asUsual(f *function) bool {
	undisturbed := f.cautious <= 0 && !f.trial.draining && !f.sluggish

	return undisturbed && f.usual > float64(r.floor()) && float64(min(f.Held+f.Waiting, f.before)) <= headroom*f.usual
}

// outlasts reports whether runs that are too long to drain evidently wait: the queue has gone without them, or is too short for them.
func (r *regulator) outlasts(f *function) bool {
	t := &f.trial
	gone := r.delay <= f.tolerated && t.held-f.Held < min(t.held, r.goroutines(t.delay))/4

	return t.draining && f.Held > 2*r.computing() && (gone || t.age > maxDrain)
}

func (r *regulator) suspect(f *function) bool { return !r.drained(f) && !r.asUsual(f) }

// culprit returns a suspect on trial, or nil: the favored one, or else the one whose number of runs has followed the queue most closely.
func (r *regulator) culprit() (best *function) {
	if f := r.favored; f != nil && f.trial.readings > 0 && r.suspect(f) && !r.waits(f) {
		return f
	}

	for i := range r.functions {
		if f := &r.functions[i]; f.trial.readings > 0 && r.suspect(f) && (best == nil || f.distance < best.distance) {
			best = f
		}
	}

	return best
}

// weigh adds the reading to the evidence of each function.
func (r *regulator) weigh() {
	var (
		backlogs   int
		explained  time.Duration // the most that all runs can add to the delay
		background time.Duration // the largest baseline of background work that is held back
	)

	r.cleared += r.elapsed

	for i := range r.functions {
		f := &r.functions[i]
		r.learn(f)
		explained += f.turnover(max(f.Held, f.trial.held))

		if f.Waiting > 0 {
			backlogs++
		}

		if r.suspect(f) && (f.Waiting > 0 || r.delay > f.tolerance()) {
			r.cleared = 0

			if f.Priority != Awaited {
				background = max(background, f.baseline)
			}
		}
	}

	for i := range r.functions {
		f := &r.functions[i]
		r.excuse(f, max(backlogs, 1))

		if f.Priority == Awaited { // calls must not yield to background work
			f.baseline = max(f.baseline, background, min(r.lasting-headroom*explained, f.unproven))
		}
	}
}

func (r *regulator) learn(f *function) {
	// A run that computes passes the queue once for each time slice, so it slows down far more than one that waits.
	runs := max(f.Held, 1)
	if f.Priority != Awaited && f.usual <= float64(r.floor()) {
		runs = burstStrictness * max(runs, f.trial.held)
	}

	// In a long queue, calls may not even get as far as the slots.
	changed := float64(f.Held) > headroom*f.usual || behind*f.Rate < f.usualRate
	backlog := f.Waiting > 0 || (r.delay > maxPresumed && changed)
	f.sluggish = backlog && f.turnover(runs) > maxTurnover && !r.waits(f)

	f.cleared += r.elapsed
	if r.suspect(f) {
		f.cleared = 0
	}

	if r.Runnable > 0 {
		f.distance += (math.Abs(float64(f.Held-r.computing())) - f.distance) / 8
	}

	if f.cautious > 0 { // a function that needs cuts must prove its baseline again
		f.baseline -= time.Duration(float64(f.baseline) * fraction(r.elapsed, doubting))

		return
	}

	f.baseline -= time.Duration(float64(max(f.baseline-r.delay, 0)) * fraction(r.elapsed, forgetting))

	if r.delay == 0 && f.Waiting == 0 && !r.strained() {
		f.usual += (float64(f.Held) - f.usual) * fraction(r.elapsed, learning)
		f.usualRate += (f.Rate - f.usualRate) * fraction(r.elapsed, learning)
	}
}

// foreign returns the delay that the reading shows other work to cause, or false if the function may cause it.
func (r *regulator) foreign(f *function, backlogs int) (time.Duration, bool) {
	switch {
	case r.asUsual(f):
		return min(r.delay, maxPresumed), true
	case r.outlasts(f):
		return min(f.trial.delay, maxPresumed/2), true
	case f.cleared-r.elapsed < r.Delay: // the probe may have waited behind its runs
		return 0, false
	}

	// Functions that compute must not excuse each other without end. So their floors do not count, and more than the tolerated
	// delay counts only if it began after the last suspect had drained.
	floors := r.lasting * time.Duration((backlogs-1)*r.floor()) / time.Duration(r.computing())
	delay := min(r.lasting-floors, max(r.cleared-r.elapsed, Awaited.tolerated))

	if f.Waiting == 0 {
		delay = min(delay, f.unproven)
	}

	return delay, true
}

// excuse raises the baseline of a function that is no suspect, and undoes a cut that has not shortened the queue.
func (r *regulator) excuse(f *function, backlogs int) {
	delay, excused := r.foreign(f, backlogs)

	f.baseline = max(f.baseline, delay)
	if f.sluggish || f.computes {
		f.baseline = min(f.baseline, f.unproven)
	}

	if !excused || f.trial.readings == 0 || r.delay > f.tolerance() {
		return
	}

	f.limit = max(f.limit, min(f.trial.limit, f.fitting()))
	if !f.sluggish && f.tolerance() > f.trial.delay && f.baseline > f.tolerated/2 {
		// To catch up, the functions with waiters may have as many runs in the queue as other work has.
		f.limit, f.cautious = max(f.trial.limit, min(catchUp*f.trial.limit, r.excess()/backlogs)), 0
	}

	f.trial = trial{}
}
