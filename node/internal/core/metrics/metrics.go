package metrics

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/percpu"
)

// Metrics holds a node's Prometheus metrics. No label names a process or a shard.
type Metrics struct {
	Registry  *prometheus.Registry
	pause     prometheus.Histogram
	moved     prometheus.Counter
	bytes     prometheus.Counter
	resumed   prometheus.Counter
	differed  prometheus.Counter
	paced     *prometheus.CounterVec
	sessions  *prometheus.CounterVec
	calls     *prometheus.CounterVec
	Dropped   *prometheus.CounterVec
	Failures  *prometheus.CounterVec
	fields    *prometheus.CounterVec
	followers *prometheus.GaugeVec
	Turns     *TurnTimes
	ok        *percpu.Values[atomic.Uint64] // successful calls that Collect has not yet added to calls
}

// New returns the counters and histograms of a node in a new registry.
func New() *Metrics {
	m := &Metrics{
		Registry: prometheus.NewRegistry(),
		pause: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "segue_pause_seconds", Help: "Time from the freeze of a process to its activation at the target.",
			Buckets:                     []float64{.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, 1},
			NativeHistogramBucketFactor: 1.1, NativeHistogramMaxBucketNumber: 100,
		}),
		moved: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "segue_stream_processes_total", Help: "Processes handed off by this node.",
		}),
		bytes: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "segue_stream_bytes_total", Help: "Bytes of process records handed off by this node.",
		}),
		resumed: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "segue_stream_resumed_total", Help: "Handoff connections that broke and were resumed.",
		}),
		differed: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "segue_copy_mismatches_total", Help: "Times that a mirror's or target's copy of a shard differed from this owner's.",
		}),
		paced: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "segue_pacing_total", Help: "Pacing decisions in this node's handoffs, by rule.",
		}, []string{"rule"}),
		sessions: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "segue_shard_handoffs_total",
			Help: "Shard handoffs from this node, by result: committed, aborted, recovered or not opened.",
		}, []string{"result"}),
		calls: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "segue_calls_total", Help: "Calls made through this node, by outcome: ok or the error code.",
		}, []string{"code"}),
		Dropped: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "segue_given_up_total",
			Help: "Dropped timers, disabled activation hooks, and messages between processes that became dead letters.",
		}, []string{"what"}),
		Failures: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "segue_background_failures_total",
			Help: "Failed runs of timers and sent messages, by outcome: retried, dead_letter, or dropped if the next tick replaces it.",
		}, []string{"outcome"}),
		fields: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "segue_dropped_fields_total",
			Help: "Calls that ran on another release without some fields of their message or reply, by the name of that.",
		}, []string{"name"}),
		followers: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "segue_followers", Help: "Streams and queries that clients follow through this node, by way: gateway or live.",
		}, []string{"via"}),
		Turns: newTurnTimes(), ok: percpu.New[atomic.Uint64](),
	}
	m.Registry.MustRegister(m.pause, m.moved, m.bytes, m.resumed, m.paced, m.sessions, m.calls, m.Dropped, m.Failures, m.followers, m.Turns)
	m.Registry.MustRegister(m.differed, m.fields)

	for _, what := range [...]string{DroppedTimer, DroppedMessage, DroppedActivation} {
		m.Dropped.WithLabelValues(what) // a series must exist at 0 for its first increase to show
	}

	for _, result := range [...]string{"committed", "aborted", "not opened", "recovered"} {
		m.sessions.WithLabelValues(result)
	}

	return m
}

// The label values of [Metrics].Dropped.
const (
	DroppedTimer      = "timer"
	DroppedMessage    = "message"
	DroppedActivation = "activation"
)

// CountDroppedFields counts a message or reply that has lost values on its way between releases.
func (m *Metrics) CountDroppedFields(name string) { m.fields.WithLabelValues(name).Inc() }

// CountFollowers returns a function that adjusts the number of followers that connect in one way.
func (m *Metrics) CountFollowers(via string) func(delta float64) {
	return m.followers.WithLabelValues(via).Add
}

// ObserveCall counts a call that has ended.
func (m *Metrics) ObserveCall(err error) {
	if err == nil {
		m.ok.Mine().Add(1)

		return
	}

	result := string(segue.CodeOf(err))
	if errors.Is(err, context.Canceled) {
		result = "canceled"
	}

	m.calls.WithLabelValues(result).Inc()
}

// Describe implements [prometheus.Collector]. The set of metrics is not known in advance.
func (*Metrics) Describe(chan<- *prometheus.Desc) {}

// Collect implements [prometheus.Collector].
func (m *Metrics) Collect(ch chan<- prometheus.Metric) {
	succeeded := m.calls.WithLabelValues("ok")
	for n := range m.ok.All() {
		succeeded.Add(float64(n.Swap(0)))
	}

	m.Registry.Collect(ch)
}

// Handler serves the metrics together with those of the Go runtime and the process.
func (m *Metrics) Handler() http.Handler {
	r := prometheus.NewRegistry()
	r.MustRegister(m, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))

	return promhttp.HandlerFor(r, promhttp.HandlerOpts{Registry: r})
}

// Trace returns hooks that count the steps of handoffs and then call the hooks of next.
func (m *Metrics) Trace(next handoff.Trace) handoff.Trace {
	return handoff.Trace{
		Session: next.Session, Role: next.Role, Came: next.Came,
		Turned: func(d time.Duration, code segue.Code) {
			// Skip calls to an unknown kind: no handler ran, and a caller whose newer release defines the kind may
			// retry indefinitely.
			if code != segue.ErrUnknownKind.Code() {
				m.Turns.took(d, code)
			}

			if next.Turned != nil {
				next.Turned(d, code)
			}
		},
		Flipped: func(d time.Duration, bytes int) {
			m.pause.Observe(d.Seconds())
			m.moved.Inc()
			m.bytes.Add(float64(bytes))

			if next.Flipped != nil {
				next.Flipped(d, bytes)
			}
		},
		Resumed: func() {
			m.resumed.Inc()

			if next.Resumed != nil {
				next.Resumed()
			}
		},
		Mismatched: func() {
			m.differed.Inc()

			if next.Mismatched != nil {
				next.Mismatched()
			}
		},
		Paced: func(r handoff.Rule) {
			m.paced.WithLabelValues(string(r)).Inc()

			if next.Paced != nil {
				next.Paced(r)
			}
		},
		Ended: func(shard segue.ShardID, s handoff.Session, outcome string) {
			m.sessions.WithLabelValues(outcome).Inc()

			if next.Ended != nil {
				next.Ended(shard, s, outcome)
			}
		},
	}
}
