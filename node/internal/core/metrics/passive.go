package metrics

import "github.com/prometheus/client_golang/prometheus"

// ObservePassivation registers the metrics of passivation. The returned functions count the processes that leave
// memory and those that are read back.
func (m *Metrics) ObservePassivation(passive func() int) (left, fetched func(processes int)) {
	counter := func(name, help string) func(int) {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
		m.Registry.MustRegister(c)

		return func(n int) { c.Add(float64(n)) }
	}

	m.Registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "segue_passive_processes", Help: "Owned or mirrored processes whose state is only in the store.",
	}, func() float64 { return float64(passive()) }))

	return counter("segue_passivations_total", "Processes whose state left memory."),
		counter("segue_passive_reads_total", "Processes read back from the store, for a call, a timer or a move.")
}
