package gate

import (
	"math"
	"slices"
	"time"
)

// Turns are the turn statistics of a node or a release over some period.
type Turns struct {
	// Took is a histogram of turn durations. Bucket i counts those of at most 1 us << i and more than
	// half of that; the last one has no upper bound.
	Took   []uint64
	Failed uint64
	// Waits is a histogram, with the same buckets, of how long a sample of the nodes' goroutines
	// waited for a CPU. It is empty if unknown.
	Waits []uint64
	// FailedTimers counts the errors that the handlers of timers returned. Failed excludes them.
	FailedTimers uint64
}

// Runs are the outcomes of one handler, or of a kind's node.Loader or node.OnActivate callback.
type Runs struct {
	Succeeded, Failed uint64
	Sample            string // a recent error
}

// Errors returns the number of failed turns, including those of timers.
func (t Turns) Errors() uint64 { return t.Failed + t.FailedTimers }

// Count returns the number of turns.
func (t Turns) Count() uint64 { return total(t.Took) }

// Quantile returns a duration that a share q of the turns did not exceed. Turns beyond the histogram's range count
// as if they had taken its longest duration.
func (t Turns) Quantile(q float64) time.Duration { return quantile(t.Took, q) }

// Plus returns the sum of two nodes or periods.
func (t Turns) Plus(o Turns) Turns {
	return Turns{
		Took: add(t.Took, o.Took), Failed: t.Failed + o.Failed, Waits: add(t.Waits, o.Waits),
		FailedTimers: t.FailedTimers + o.FailedTimers,
	}
}

// Since returns the increase over o, an earlier reading. If the counters were reset in between, it
// returns t.
func (t Turns) Since(o Turns) Turns {
	if t.Count() < o.Count() || t.Failed < o.Failed || len(t.Took) != len(o.Took) {
		return t
	}

	return t.Minus(o)
}

// Minus returns the increase of each counter over o, or 0 for one that decreased.
func (t Turns) Minus(o Turns) Turns {
	return Turns{
		Took: subtract(t.Took, o.Took), Failed: t.Failed - min(t.Failed, o.Failed), Waits: subtract(t.Waits, o.Waits),
		FailedTimers: t.FailedTimers - min(t.FailedTimers, o.FailedTimers),
	}
}

func total(buckets []uint64) uint64 {
	n := uint64(0)
	for _, c := range buckets {
		n += c
	}

	return n
}

func quantile(buckets []uint64, q float64) time.Duration {
	n, rank := uint64(0), uint64(math.Ceil(q*float64(total(buckets))))

	for i, c := range buckets {
		n += c
		if n >= rank {
			return time.Microsecond << i
		}
	}

	return 0
}

func add(a, b []uint64) []uint64 {
	sum := make([]uint64, max(len(a), len(b)))
	copy(sum, a)

	for i, c := range b {
		sum[i] += c
	}

	return sum
}

func subtract(a, b []uint64) []uint64 {
	d := slices.Clone(a)
	for i := range min(len(a), len(b)) {
		d[i] -= min(a[i], b[i])
	}

	return d
}
