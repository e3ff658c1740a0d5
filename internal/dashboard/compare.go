package dashboard

import (
	"math"
	"strconv"
	"time"

	"github.com/segue-cluster/segue/internal/dashboard/stats"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

// answers replies to the question whether the new release is worse, by the result of the verdict.
var answers = map[string]string{
	phrase.Fail: "Yes, a gate failed", phrase.Suspect: "Possibly", phrase.NoData: "Undecided",
	phrase.Partial: "Only partly judged", phrase.Pass: "No, all gates pass",
}

// A metric is one quantity of a [stats.Load] over an interval. Its value is NaN if unknown.
type metric struct {
	title  string
	value  func(l stats.Load, length time.Duration) float64
	format func(float64) string
	axis   func(most float64) float64 // rounds up to the top of the axis
}

func metrics() []metric {
	return []metric{
		{
			"Calls per second", func(l stats.Load, d time.Duration) float64 { return float64(l.Turns) / d.Seconds() },
			formatNumber, func(v float64) float64 { return roundUp(max(v, 2)) },
		},
		{
			"Error rate", func(l stats.Load, _ time.Duration) float64 { return 100 * float64(l.Failed) / float64(l.Turns) },
			func(v float64) string { return formatNumber(v) + "%" }, func(v float64) float64 { return roundUp(max(v, 1)) },
		},
		{
			"Latency, p99", func(l stats.Load, _ time.Duration) float64 { return ifKnown(l.Turns > 0, float64(l.P99)) },
			func(v float64) string { return formatLatency(time.Duration(v)) }, func(v float64) float64 { return roundUp(max(v, 1e6)) },
		},
		{
			"Memory per node", func(l stats.Load, _ time.Duration) float64 { return ifKnown(l.Memory > 0, float64(l.Memory)) },
			func(v float64) string { return formatBytes(uint64(v)) },
			func(v float64) float64 { return math.Exp2(math.Ceil(math.Log2(max(v, 1<<21)))) },
		},
	}
}

func plots(trend stats.Trend) (list []plot) {
	if len(trend.Points) == 0 {
		return nil
	}

	for _, m := range metrics() {
		list = append(list, draw(m, trend))
	}

	return list
}

func ifKnown(known bool, v float64) float64 {
	if !known {
		return math.NaN()
	}

	return v
}

// roundUp returns the next number of the form 1, 2, 4, 6 or 8 times a power of ten.
func roundUp(v float64) float64 {
	unit := math.Pow10(int(math.Floor(math.Log10(v))))
	if v <= unit {
		return unit
	}

	return 2 * unit * math.Ceil(v/unit/2)
}

// formatNumber keeps three significant digits, or all digits of a larger integer part.
func formatNumber(v float64) string {
	if v >= 100 {
		return phrase.Count(uint64(math.Round(v)))
	}

	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(v, 'g', 3, 64), 64)

	return strconv.FormatFloat(rounded, 'f', -1, 64)
}

func formatLatency(d time.Duration) string {
	if d >= time.Second {
		return formatNumber(d.Seconds()) + " s"
	}

	return formatNumber(d.Seconds()*1000) + " ms"
}

func formatBytes(n uint64) string {
	switch {
	case n >= 1<<30:
		return formatNumber(float64(n)/(1<<30)) + " GiB"
	case n >= 1<<20:
		return formatNumber(float64(n)/(1<<20)) + " MiB"
	}

	return formatNumber(float64(n)/(1<<10)) + " KiB"
}
