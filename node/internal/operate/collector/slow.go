package collector

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/segue-cluster/segue/internal/cluster/fitness"
)

// collectSlowness sends this node's measurements, and the findings that concern it.
func (c *Collector) collectSlowness(ch chan<- prometheus.Metric) {
	gauge := func(name, help string, v float64, labels ...string) {
		c.send(ch, prometheus.GaugeValue, name, help, v, labels...)
	}
	report, processors := c.Sampler.Report(), c.Memory.Processors

	gauge("segue_scheduler_delay_seconds", "Recent mean wait of a goroutine for a processor.", processors.Delay().Seconds())
	gauge("segue_scheduler_backlog", "Turns and other tasks that wait for admission to the processors.", float64(processors.Waiting()))

	if report.Sync > 0 {
		gauge("segue_disk_sync_seconds", "Duration of the latest sync of one byte in the data directory.", report.Sync.Seconds())
	}

	// A node and its replacement can briefly share a name, and a duplicate series would fail the scrape.
	trips, slow := map[string]time.Duration{}, map[[2]string]bool{}

	for id, took := range report.Trips {
		name := c.Sampler.Peers.NameOf(id)
		trips[name] = max(trips[name], took)
	}

	for _, f := range report.Findings {
		if f.Node == c.Cluster.ID() || f.Part == fitness.Disks {
			slow[[2]string{string(f.Part), c.Sampler.Peers.NameOf(f.Peer)}] = true
		}
	}

	for name, took := range trips {
		gauge("segue_peer_round_trip_seconds", "Latest round trip to the leader and to up to 8 other peers.", took.Seconds(), "peer", name)
	}

	for k := range slow {
		gauge("segue_slow", "1 while the status calls a part of this node, or most disks, slow; else absent.", 1,
			"part", k[0], "peer", k[1])
	}
}
