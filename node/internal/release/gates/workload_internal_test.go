//go:build simulation

package gates

import (
	"fmt"
	"math"
	"math/rand/v2"
	"sort"
	"time"

	"github.com/segue-cluster/segue"
)

// The rollout has the default shards, stages, stage time and bake of an automatic one.
const (
	simShards    = 256
	stageSeconds = 60
	rolloutEnd   = 3 * stageSeconds
)

// A workload is a random service with its traffic. Times are seconds since the start of the rollout.
type workload struct {
	dice

	rate       float64 // calls per second
	history    int     // seconds of traffic before the rollout
	keys       []simKey
	popularity []float64 // cumulative, by key
	handlers   []simHandler
	mix        []float64 // cumulative, by handler
	bursts     []burst
	outage     outage
}

type simKey struct {
	shard                        segue.ShardID
	slowness, declined, failures float64
}

type simHandler struct {
	median, spread, failures float64 // log-normal seconds; share of runs
	declines                 bool
}

type during struct{ from, seconds int }

func (d during) has(second int) bool { return second >= d.from && second < d.from+d.seconds }

// A burst adds a multiple of the usual traffic, to one key or, if that is negative, to all.
type burst struct {
	during

	key    int
	volume float64
}

// An outage is a dependency that fails or slows down for both releases.
type outage struct {
	during

	handlers           int // bit set
	failures, slowness float64
}

func newWorkload(seed uint64) *workload {
	w := &workload{dice: dice{rand.New(rand.NewPCG(seed, 1))}}
	w.rate, w.history = w.between(50, 1000), int(w.between(60, 240))
	skew, sum := w.between(0.6, 1.4), 0.0

	for rank := range int(w.between(30, 30_000)) {
		k := simKey{shard: segue.ShardID(w.rand.IntN(simShards)), slowness: 1, declined: 0.01}

		odd := 0.02
		if rank < 5 {
			odd = 0.3
		}

		if w.chance(odd) {
			k.slowness = w.between(3, 50)
		}

		if w.chance(odd) {
			k.declined = w.between(0.2, 0.9)
		}

		if w.chance(odd / 4) {
			k.failures = w.between(0.02, 0.2)
		}

		sum += math.Pow(float64(rank+1), -skew)
		w.keys, w.popularity = append(w.keys, k), append(w.popularity, sum)
	}

	sum = 0

	for _, share := range []float64{1, w.between(0.2, 1), w.between(0.1, 0.5), w.between(0.001, 0.02)} {
		h := simHandler{median: w.between(0.0005, 0.02), spread: w.between(0.1, 1), declines: w.chance(0.5)}
		if w.chance(0.5) {
			h.failures = w.between(0.0005, 0.02)
		}

		sum += share
		w.handlers, w.mix = append(w.handlers, h), append(w.mix, sum)
	}

	for range w.rand.IntN(4) {
		b := burst{during{w.rand.IntN(rolloutEnd+30) - 30, int(w.between(2, 30))}, -1, w.between(0.3, 4)}
		if w.chance(0.6) {
			b.key = w.draw(w.popularity)
		}

		w.bursts = append(w.bursts, b)
	}

	if w.chance(0.4) { // it begins while the old release still serves, and may last into the bake
		w.outage = outage{during{w.rand.IntN(2*stageSeconds+20) - 20, int(w.between(5, 90))}, 1 + w.rand.IntN(15), 0, 1}

		effects := 1 + w.rand.IntN(3)
		if effects&1 != 0 {
			w.outage.failures = w.between(0.1, 1)
		}

		if effects&2 != 0 {
			w.outage.slowness = w.between(2, 20)
		}
	}

	return w
}

// rareHandler is the index of the handler with the least traffic.
const rareHandler = 3

func (w *workload) String() string {
	return fmt.Sprintf("%d processes, %.0f calls/s, bursts %v, outage %v", len(w.keys), w.rate, w.bursts, w.outage)
}

type dice struct{ rand *rand.Rand }

// between draws from a log-uniform distribution.
func (d dice) between(low, high float64) float64 {
	return low * math.Pow(high/low, d.rand.Float64())
}

func (d dice) chance(p float64) bool { return d.rand.Float64() < p }

func (w *workload) draw(cumulative []float64) int {
	return sort.SearchFloat64s(cumulative, w.rand.Float64()*cumulative[len(cumulative)-1])
}

// A call has the chances and the duration that apply on an unchanged release.
type call struct {
	shard              segue.ShardID
	key, handler       int
	failures, declined float64
	took               time.Duration
}

func (w *workload) calls(second int, run func(call)) {
	for _, b := range append([]burst{{during{second, 1}, -1, 1}}, w.bursts...) {
		for i := 0.0; b.has(second) && i < b.volume*w.rate; i++ {
			key := b.key
			if key < 0 {
				key = w.draw(w.popularity)
			}

			run(w.call(second, key, w.draw(w.mix)))
		}
	}
}

func (w *workload) call(second, key, handler int) call {
	k, h := w.keys[key], w.handlers[handler]
	c := call{shard: k.shard, key: key, handler: handler, failures: h.failures + k.failures}
	seconds := h.median * k.slowness * math.Exp(h.spread*w.rand.NormFloat64())

	if h.declines {
		c.declined = k.declined
	}

	if w.outage.has(second) && w.outage.handlers&(1<<handler) != 0 {
		c.failures += (1 - c.failures) * w.outage.failures
		seconds *= w.outage.slowness
	}

	c.took = time.Duration(seconds * float64(time.Second))

	return c
}
