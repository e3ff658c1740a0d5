package paired

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// Indexes of [Counts]. They and the histogram's edges, defined below, are part of the wire format.
const (
	runs   = 0        // followed by the count of each other [Outcome]
	slower = outcomes // slower+i counts the timed or hung runs that took longer than edge i
)

// Edges are the bucket boundaries of the latency histogram. The latency gate detects a doubling when runs that
// stayed within an edge e come to exceed 2e. With two edges per doubling, a duration d has an edge e between d and
// 1.42d, so 3d exceeds 2e: a tripling is never hidden by the bucket width.
const (
	firstEdge        = 125 * time.Microsecond
	edgesPerDoubling = 2
	edges            = 36 // up to 23 s
)

func edge(i int) time.Duration {
	return time.Duration(float64(firstEdge) * math.Exp2(float64(i)/edgesPerDoubling))
}

// lastEdgeBelow returns the index of the highest edge that d exceeds. It requires d > firstEdge.
func lastEdgeBelow(d time.Duration) int {
	return min(int(math.Ceil(edgesPerDoubling*math.Log2(float64(d)/float64(firstEdge)))), edges) - 1
}

// Counts describes some runs of an entry point. Trailing zeros may be omitted, and weighted sums have fractions.
type Counts []float64

// Runs returns the number of runs.
func (c Counts) Runs() float64 { return c.at(runs) }

func (c Counts) at(i int) float64 {
	if i >= len(c) {
		return 0
	}

	return c[i]
}

// count returns the sum of the selected counts.
func (c Counts) count(s selection) (sum float64) {
	for ; s != 0; s &= s - 1 {
		sum += c.at(s.first())
	}

	return sum
}

// without returns the number of runs that are not selected.
func (c Counts) without(s selection) float64 { return max(c.Runs()-c.count(s), 0) }

// share returns the selected runs as a fraction of all, or 0 without runs.
func (c Counts) share(s selection) float64 {
	if c.Runs() <= 0 {
		return 0
	}

	return min(c.count(s)/c[runs], 1)
}

func (c Counts) proportion(s selection) proportion { return proportion{c.share(s), c.Runs()} }

// outcomes selects the outcomes that any of the runs had.
func (c Counts) outcomes() (s selection) {
	for o := Failed; o < outcomes; o++ {
		if c.count(only(o)) > 0 {
			s |= only(o)
		}
	}

	return s
}

// plus adds a multiple of o. Like append, it reuses the memory of c.
func (c Counts) plus(o Counts, weight float64) Counts {
	c = extend(c, len(o))
	for i, n := range o {
		c[i] += weight * n
	}

	return c
}

func extend[S ~[]E, E any](s S, length int) S {
	if length <= len(s) {
		return s
	}

	return append(s, make(S, length-len(s))...)
}

// Shards holds the runs of one entry point, indexed by shard, or by group of paths or of clients.
type Shards []Counts

func (s Shards) at(shard int) Counts {
	if shard >= len(s) {
		return nil
	}

	return s[shard]
}

// Plus adds o. Like append, it reuses the memory of s, and it shares none with o.
func (s Shards) Plus(o Shards) Shards {
	s = extend(s, len(o))

	for shard, c := range o {
		if len(c) > 0 {
			s[shard] = s[shard].plus(c, 1)
		}
	}

	return s
}

// Since returns the increase over an earlier reading of the same counter.
func (s Shards) Since(earlier Shards) Shards {
	increase := make(Shards, len(s))

	for shard, c := range s {
		if before := earlier.at(shard); !slices.Equal(c, before) {
			increase[shard] = slices.Clone(c).plus(before, -1)
		}
	}

	return increase
}

// Total returns the sum of all shards.
func (s Shards) Total() (sum Counts) {
	for _, c := range s {
		if len(c) > 0 {
			sum = sum.plus(c, 1)
		}
	}

	return sum
}

// Runs holds the runs of one entry point, and the text of its latest failure and rejection.
type Runs struct {
	Shards, Clients    Shards // Clients has no durations
	Lasting            bool   // see [Counter.Lasts]
	Calls              bool   // see [Counter.Calls]
	Route              string // see [Counter.ServedBy]
	Failure, Rejection string
	Faults             Faults
}

// A Reading holds the runs of entry points by name; see [Class.Name].
type Reading map[string]Runs

// AddIncrease adds a node's runs between two of its readings.
func (r Reading) AddIncrease(earlier, later Reading) {
	for name, now := range later {
		sum, increase := r[name], now.Shards.Since(earlier[name].Shards)
		total := increase.Total()

		if total.count(breakages) > 0 {
			sum.Failure = now.Failure
		}

		if total.count(rejections) > 0 {
			sum.Rejection = now.Rejection
		}

		sum.Shards = increase.Plus(sum.Shards)
		sum.Clients = now.Clients.Since(earlier[name].Clients).Plus(sum.Clients)
		sum.Lasting, sum.Calls = sum.Lasting || now.Lasting, sum.Calls || now.Calls
		sum.Route = cmp.Or(sum.Route, now.Route)
		sum.Faults = sum.Faults.plus(now.Faults.since(earlier[name].Faults))
		r[name] = sum
	}
}

// ForgetDurations makes all runs count as fast.
func (r Reading) ForgetDurations() {
	for name, entry := range r {
		for shard, c := range entry.Shards {
			entry.Shards[shard] = c[:min(len(c), int(slower))]
		}

		entry.Faults.Hangs = 0
		r[name] = entry
	}
}
