package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// ObserveStore registers the metrics of a node's store, and returns the observer of its commits.
func (m *Metrics) ObserveStore(lag func() time.Duration, fault func() error) func(took time.Duration, bytes int) {
	commits := prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: "segue_store_commit_seconds", Help: "Duration of group commits to the store.",
		Buckets: prometheus.ExponentialBuckets(0.00025, 4, 8),
	})
	written := prometheus.NewCounter(prometheus.CounterOpts{
		Name: "segue_store_written_bytes_total", Help: "Bytes of records submitted to the store.",
	})

	m.Registry.MustRegister(commits, written,
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "segue_store_lag_seconds", Help: "Age of the oldest write in the running commit.",
		}, func() float64 { return lag().Seconds() }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "segue_store_failing", Help: "1 while the store refuses writes or a shard cannot be read.",
		}, func() float64 {
			if fault() != nil {
				return 1
			}

			return 0
		}))

	return func(took time.Duration, bytes int) {
		commits.Observe(took.Seconds())
		written.Add(float64(bytes))
	}
}

// ObserveStoreSize registers the gauge of the embedded store's size.
func (m *Metrics) ObserveStoreSize(size func() int64) {
	m.Registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "segue_store_size_bytes", Help: "Size of the embedded store's file and log.",
	}, func() float64 { return float64(size()) }))
}

// ObserveRepairs registers the counter of repairs of the store, and returns the function that counts one by its source.
func (m *Metrics) ObserveRepairs(sources ...string) func(source string) {
	repairs := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "segue_store_repairs_total", Help: "Damaged processes and pages that were stored again, and rebuilds of the store's file.",
	}, []string{"source"})
	m.Registry.MustRegister(repairs)

	for _, source := range sources {
		repairs.WithLabelValues(source)
	}

	return func(source string) { repairs.WithLabelValues(source).Inc() }
}
