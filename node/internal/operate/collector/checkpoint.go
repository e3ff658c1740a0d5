package collector

import "github.com/prometheus/client_golang/prometheus"

// CheckpointGauges report the disk space that a checkpoint would need, and whether there is a problem with writing it.
func CheckpointGauges(needed func() uint64, problem func() string) []prometheus.Collector {
	return []prometheus.Collector{
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "segue_checkpoint_needed_bytes", Help: "Estimated disk space for this node's checkpoint; 0 if a stop writes none.",
		}, func() float64 { return float64(needed()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "segue_checkpoint_at_risk", Help: "1 while this node's checkpoint would not fit or could not be written.",
		}, func() float64 { return truth(problem() != "") }),
	}
}
