package turnstats

import (
	"math/bits"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// Turns are sampled by message and bucket of duration, so that frequent turns do not hide rare ones.
const (
	exactTurns = 1024 // turns per bucket that are all recorded after each restartSampling
	sampleRate = 64   // after those, one turn in sampleRate is recorded, with that weight
)

// TimingBuckets is the number of upper bounds of a [Timing], see [TimingBound].
const TimingBuckets = 10

// TimingBound returns the upper bound of a bucket. Bounds quadruple, from 64 µs to 17 s.
func TimingBound(bucket int) time.Duration { return 64 * time.Microsecond << (2 * bucket) }

func bucketOf(d time.Duration) int {
	return min((bits.Len64(uint64(max(d-1, 0)/TimingBound(0)))+1)/2, TimingBuckets)
}

// timings is the histogram of the turns of one handler.
type timings struct {
	exact [TimingBuckets + 1]atomic.Uint32 // turns recorded without sampling; the only field that most turns read
	_     [64]byte                         // keeps the counters below out of its cache line
	turns [TimingBuckets + 1]atomic.Uint64
	total atomic.Int64 // nanoseconds
}

// observe records the duration of a turn for the gates, and for the metrics if it is in their sample.
func (s *Stats) observe(shard segue.ShardID, addr segue.Address, m *kind.Handler, took time.Duration, succeeded bool) {
	if succeeded {
		s.runs[m.ID].byShard.Took(shard, took)
	}

	t := &s.runs[m.ID].timings
	bucket, weight := bucketOf(took), uint64(1)

	switch exact := &t.exact[bucket]; {
	case exact.Load() < exactTurns:
		exact.Add(1)
	case rand.Uint32()%sampleRate == 0:
		weight = sampleRate
	default:
		return
	}

	t.turns[bucket].Add(weight)
	t.total.Add(int64(took) * int64(weight))

	for i := range s.profiles {
		if pr := s.profiles[i].Load(); pr != nil {
			pr.add(addr, m.Name, took, weight)
		}
	}
}

// restartSampling lets every bucket record its next turns exactly.
func (s *Stats) restartSampling() {
	for _, c := range s.runs {
		for i := range c.timings.exact {
			c.timings.exact[i].Store(0)
		}
	}
}

// A Timing describes the turns of one message since the node's start. Only Runs is exact.
type Timing struct {
	Kind, Message string
	Runs          gate.Runs
	Turns         [TimingBuckets + 1]uint64 // by bucket; the last has no upper bound
	Total         time.Duration
}

// Timings returns an entry for each declared message.
func (s *Stats) Timings() []Timing {
	var list []Timing

	for _, k := range s.kinds {
		for _, m := range k.Handlers {
			t := Timing{Kind: k.Name, Message: m.Name, Runs: s.runs[m.ID].read(), Total: time.Duration(s.runs[m.ID].timings.total.Load())}
			for i := range t.Turns {
				t.Turns[i] = s.runs[m.ID].timings.turns[i].Load()
			}

			list = append(list, t)
		}
	}

	return list
}
