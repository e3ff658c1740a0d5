package memlimit

import (
	"math"
	"time"
)

const (
	// The longest delay from which a function is excused by its usual load alone. Its runs may have become expensive.
	maxPresumed = time.Second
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
	heldBefore int           // its runs at the previous reading
	usual      float64       // its runs while there is no queue
	distance   float64       // the recent difference between its runs and the goroutines that compute
	cleared    time.Duration // since it was last a suspect
	baseline   time.Duration // the delay that other work causes
}

// tolerance is the delay up to which the function is not limited. It may add as much as other work causes.
func (f *function) tolerance() time.Duration { return f.tolerated + 2*f.baseline }

func (r *regulator) computing() int { return r.Procs + r.excess() }

// drained reports whether a function has too few runs to cause the queue. One run may start many goroutines, so above
// the floor the queue must also have outlasted most of them.
func (r *regulator) drained(f *function) bool {
	return f.Held <= r.floor() || (f.trial.draining && f.Held <= min(f.trial.held, r.computing())/4 && r.delay >= f.trial.delay/2)
}

// asUsual reports whether a function has about as many runs as it keeps under way without a queue.
func (r *regulator) asUsual(f *function) bool {
	return f.cautious <= 0 && !f.trial.draining && f.usual > float64(r.floor()) && float64(min(f.Held, f.heldBefore)) <= headroom*f.usual
}

// outlasts reports whether runs that are too long to drain evidently wait: the queue has gone without them, or is too short for them.
func (r *regulator) outlasts(f *function) bool {
	t := &f.trial
	gone := r.delay <= f.tolerated && t.held-f.Held < min(t.held, r.goroutines(t.delay))/4

	return t.draining && f.Held > 2*r.computing() && (gone || t.age > maxDrain)
}

func (r *regulator) suspect(f *function) bool { return !r.drained(f) && !r.asUsual(f) }

// culprit returns the suspect on trial whose number of runs has followed the queue most closely, or nil.
func (r *regulator) culprit() (best *function) {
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
		background time.Duration // the largest baseline of background work that is held back
	)

	r.cleared += r.elapsed

	for i := range r.functions {
		f := &r.functions[i]
		r.learn(f)
		backlogs += min(f.Waiting, 1)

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
			f.baseline = max(f.baseline, background)
		}
	}
}

func (r *regulator) learn(f *function) {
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

	if r.delay == 0 && f.Waiting == 0 {
		f.usual += (float64(f.Held) - f.usual) * fraction(r.elapsed, learning)
	}
}

// excuse raises the baseline of a function that is no suspect, and undoes a cut that has not shortened the queue.
func (r *regulator) excuse(f *function, backlogs int) {
	switch {
	case r.asUsual(f):
		f.baseline = max(f.baseline, min(r.delay, maxPresumed))
	case r.outlasts(f):
		f.baseline = max(f.baseline, min(f.trial.delay, maxPresumed/2))
	case f.cleared-r.elapsed < r.Delay: // the probe may have waited behind its runs
		return
	}

	if r.drained(f) {
		// Limited work causes the tolerated delay. More counts only if it began after the last suspect had drained, so that
		// functions that compute cannot excuse each other without end.
		f.baseline = max(f.baseline, min(r.lasting, max(r.cleared-r.elapsed, Awaited.tolerated)))
	}

	if f.maxBaseline > 0 {
		f.baseline = min(f.baseline, f.maxBaseline)
	}

	if f.trial.readings == 0 || r.delay > f.tolerance() {
		return
	}

	f.limit = max(f.limit, min(f.trial.limit, f.fitting()))
	if f.tolerance() > f.trial.delay && f.baseline > f.tolerated/2 {
		// To catch up, the functions with waiters may have as many runs in the queue as other work has.
		f.limit, f.cautious = max(f.trial.limit, min(catchUp*f.trial.limit, r.excess()/backlogs)), 0
	}

	f.trial = trial{}
}
