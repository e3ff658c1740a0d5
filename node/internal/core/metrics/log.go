package metrics

import "github.com/prometheus/client_golang/prometheus"

// DroppedLogLines returns the counter of log lines that were not written.
func DroppedLogLines(count func() uint64) prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "segue_log_dropped_lines_total", Help: "Log lines dropped because the log destination was stalled or failing.",
	}, func() float64 { return float64(count()) })
}
