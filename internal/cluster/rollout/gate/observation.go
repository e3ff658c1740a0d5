package gate

import "time"

// maxWindows is the number of recent windows that [Observation.Contention] considers.
const maxWindows = 20

// An Observation holds the measurements of both releases during a rollout. The zero value is empty.
type Observation struct {
	Old, New               Turns // totals; set by Advance
	OldCrashes, NewCrashes int
	// Interruptions is 0 while an old node has run since the rollout began. Otherwise any crash may have been an outage of all nodes,
	// which stops each node once, so it is the highest number of crashes of one new node.
	Interruptions int

	// The recent turns of the new release, split into consecutive intervals. Advance ends a window once it has at
	// least [Enough] turns.
	windows []Turns
	closed  Turns // the value of New at the end of the last window
}

// Advance records the totals of both releases at the next sample.
func (o *Observation) Advance(former, next Turns) {
	o.Old, o.New = former, next

	if w := next.Minus(o.closed); w.Count() >= Enough {
		o.windows, o.closed = append(o.windows, w), next
		o.windows = o.windows[max(len(o.windows)-maxWindows, 0):]
	}
}

// Contention returns the turn duration that CPU contention can explain: twice quantile q of the new nodes' recent
// waits for a CPU.
func (o *Observation) Contention(q float64) time.Duration {
	waits := subtract(o.New.Waits, o.closed.Waits)
	for _, w := range o.windows {
		waits = add(waits, w.Waits)
	}

	return 2 * quantile(waits, q)
}

// Idle reports whether a release has run too few turns for a comparison.
func (o *Observation) Idle() bool { return min(o.Old.Count(), o.New.Count()) < Enough }
