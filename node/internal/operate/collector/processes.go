package collector

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/segue-cluster/segue/node/internal/process/turnstats"
)

// collectFaults sends the counts of faulty processes from the latest [turnstats.Stats.ScanFaults], and the number
// of dead letters.
func (c *Collector) collectFaults(ch chan<- prometheus.Metric) {
	gauge := func(name, help string, v uint64) { c.send(ch, prometheus.GaugeValue, name, help, float64(v)) }
	counts, letters := c.Stats.FaultCounts(), uint64(0)

	for _, n := range c.Host.DeadLetterCounts() {
		letters += uint64(n)
	}

	gauge("segue_poisoned_processes", "Processes on this node that refuse calls after a panic.", counts.Poisoned)
	gauge("segue_stuck_handlers", "Turns on this node that have been running for at least 10 s.", counts.Stuck)
	gauge("segue_full_mailboxes", "Processes on this node whose mailbox has refused a request in the last 30 s.", counts.FullMailboxes)
	gauge("segue_dead_letters", "Undeliverable messages held by the processes that run on this node.", letters)
}

// collectMessages sends series only for the messages that the release declares, so a request with an arbitrary
// message name cannot add a series.
func (c *Collector) collectMessages(ch chan<- prometheus.Metric) {
	seconds := prometheus.NewDesc("segue_message_seconds", "Duration of turns on this node, by kind and message. Sampled under load.",
		[]string{"kind", "message"}, nil)

	for _, t := range c.Stats.Timings() {
		for result, n := range map[string]uint64{"ok": t.Runs.Succeeded, "error": t.Runs.Failed} {
			c.send(ch, prometheus.CounterValue, "segue_messages_total",
				"Handler runs on this node, by kind, message and result: ok or error.",
				float64(n), "kind", t.Kind, "message", t.Message, "result", result)
		}

		count, buckets := uint64(0), map[float64]uint64{}

		for i, n := range t.Turns {
			count += n
			if i < turnstats.TimingBuckets {
				buckets[turnstats.TimingBound(i).Seconds()] = count
			}
		}

		// An error means an invalid label, which c.send has already logged above.
		if m, err := prometheus.NewConstHistogram(seconds, count, t.Total.Seconds(), buckets, t.Kind, t.Message); err == nil {
			ch <- m
		}
	}
}
