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
	topic stats.Topic
	title string
	unit  stats.Unit
	value func(l stats.Load, length time.Duration) float64
}

// metrics are plotted for the topics that no gate measures.
var metrics = []metric{
	{stats.Traffic, "Calls per second", stats.Number, func(l stats.Load, d time.Duration) float64 {
		return float64(l.Turns) / d.Seconds()
	}},
	{stats.Errors, "Error rate", stats.Percent, func(l stats.Load, _ time.Duration) float64 {
		return 100 * float64(l.Failed) / float64(l.Turns)
	}},
	{stats.Latency, "Latency, p99", stats.Nanoseconds, func(l stats.Load, _ time.Duration) float64 {
		return ifKnown(l.Turns > 0, float64(l.P99))
	}},
	{stats.Resources, "Memory per node", stats.Bytes, func(l stats.Load, _ time.Duration) float64 {
		return ifKnown(l.Memory > 0, float64(l.Memory))
	}},
}

func (m metric) gauge(trend stats.Trend) stats.Gauge {
	pair := func(p stats.Point) stats.Pair {
		return stats.Pair{Old: m.value(p.Old, p.Length), New: m.value(p.New, p.Length)}
	}

	g := stats.Gauge{Title: m.title, Unit: m.unit, Total: pair(trend.Total)}
	if m.topic != stats.Resources {
		g.Subject = "all handlers"
	}

	for _, p := range trend.Points {
		g.Values = append(g.Values, pair(p))
	}

	return g
}

// plots draws each topic. It leaves out a plot that does not show why its gate has failed, such as the error rate for a hung turn.
func plots(trend stats.Trend) (list []plot) {
	if len(trend.Points) == 0 {
		return nil
	}

	for _, m := range metrics {
		g, failed := m.gauge(trend), false

		for _, judged := range trend.Gauges {
			if judged.Topic != m.topic || failed {
				continue
			}

			failed = judged.Verdict == phrase.Fail
			if judged.Values != nil {
				g = judged
			}
		}

		if visible := g.Total.New > 0 && (math.IsNaN(g.Total.Old) || g.Total.New > g.Total.Old); visible || !failed {
			list = append(list, draw(&g, trend.Points))
		}
	}

	return list
}

// scale returns the top of an axis that has room for a value, and the format of its labels.
func scale(unit stats.Unit, most float64) (top float64, format func(float64) string) {
	switch unit {
	case stats.Percent:
		return roundUp(max(most, 1)), func(v float64) string { return formatNumber(v) + "%" }
	case stats.Nanoseconds:
		return roundUp(max(most, 1e6)), func(v float64) string { return formatLatency(time.Duration(v)) }
	case stats.Bytes:
		return math.Exp2(math.Ceil(math.Log2(max(most, 1<<21)))), func(v float64) string { return formatBytes(uint64(v)) }
	case stats.Number:
	}

	return roundUp(max(most, 2)), formatNumber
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
