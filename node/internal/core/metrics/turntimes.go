package metrics

import (
	"math/bits"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/percpu"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
)

// TurnTimes is a histogram of the durations of this node's turns, with error counts. It reveals regressions of a
// new release.
type TurnTimes struct {
	times  *percpu.Values[timeCount] // per CPU, because every turn updates the counts
	errors *prometheus.CounterVec
	desc   *prometheus.Desc

	failedTimers atomic.Uint64
}

// Buckets double, from 1 us to 16 s.
const turnBuckets = 25

type timeCount struct {
	buckets [turnBuckets + 1]atomic.Uint64 // the last bucket has no upper bound
	total   atomic.Int64                   // nanoseconds
	failed  atomic.Uint64
}

func newTurnTimes() *TurnTimes {
	t := &TurnTimes{
		times: percpu.New[timeCount](),
		errors: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "segue_turn_errors_total", Help: "Turns on this node that returned an error, by error code.",
		}, []string{"code"}),
		desc: prometheus.NewDesc("segue_turn_seconds", "Duration of turns on this node.", nil, nil),
	}

	// Create the series at 0. A PromQL expression with a missing series has no result, and rate() misses the step
	// from missing to the first value.
	for _, err := range []error{segue.ErrHandler, segue.ErrPoisoned, segue.ErrStartFailed, segue.ErrInternal} {
		t.errors.WithLabelValues(string(segue.CodeOf(err)))
	}

	return t
}

// took counts a turn.
func (t *TurnTimes) took(d time.Duration, code segue.Code) {
	c := t.times.Mine()
	c.total.Add(int64(d))
	c.buckets[min(bits.Len64(uint64(max(d-1, 0))/uint64(time.Microsecond)), turnBuckets)].Add(1)

	if code != "" {
		c.failed.Add(1)
		t.errors.WithLabelValues(string(code)).Inc()
	}
}

// TimerFailed counts the error of a timer's handler. That needs its own counter, because took records such a turn
// as successful.
func (t *TurnTimes) TimerFailed() {
	t.failedTimers.Add(1)
	t.errors.WithLabelValues(string(segue.ErrHandler.Code())).Inc()
}

// Sum returns the totals over all CPUs.
func (t *TurnTimes) Sum() gate.Turns {
	s := gate.Turns{Took: make([]uint64, turnBuckets+1), FailedTimers: t.failedTimers.Load()}

	for c := range t.times.All() {
		s.Failed += c.failed.Load()

		for i := range c.buckets {
			s.Took[i] += c.buckets[i].Load()
		}
	}

	return s
}

// Describe implements [prometheus.Collector].
func (t *TurnTimes) Describe(ch chan<- *prometheus.Desc) {
	ch <- t.desc

	t.errors.Describe(ch)
}

// Collect implements [prometheus.Collector].
func (t *TurnTimes) Collect(ch chan<- prometheus.Metric) {
	var (
		count uint64
		total int64
		least = map[float64]uint64{}
	)

	for i := range turnBuckets + 1 {
		for c := range t.times.All() {
			count += c.buckets[i].Load()
		}

		if i < turnBuckets {
			least[(time.Microsecond << i).Seconds()] = count
		}
	}

	for c := range t.times.All() {
		total += c.total.Load()
	}

	ch <- prometheus.MustNewConstHistogram(t.desc, count, time.Duration(total).Seconds(), least)

	t.errors.Collect(ch)
}
