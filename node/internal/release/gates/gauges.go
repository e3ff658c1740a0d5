package gates

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
	"github.com/segue-cluster/segue/internal/dashboard/stats"
	"github.com/segue-cluster/segue/internal/text/phrase"
	"github.com/segue-cluster/segue/node/internal/core/paired"
	"github.com/segue-cluster/segue/node/internal/release/resources"
)

const (
	maxPlotted = 8  // entry points whose own values a sample keeps; a suspect one moves up among them
	minControl = 10 // runs from which the control takes the place of the baseline in a mean

	// The least tops of axes, so that a difference which the gates tolerate looks small.
	errorAxis   = 10
	latencyAxis = float64(20 * time.Millisecond)
)

// gauges holds what a sample keeps of an [overview] for the plots.
type gauges struct {
	errors, latency map[string]stats.Pair // by entry point, and their mean under ""
	usage           resources.Summary
}

func gaugesOf(o *overview) gauges {
	if o == nil {
		return gauges{}
	}

	return gauges{errors: levels(o.Entries, errorPercent), latency: levels(o.Entries, p90), usage: o.Usage}
}

func errorPercent(r paired.Requests) float64 {
	return 100 * max(float64(r.Failed+r.Rejected+r.Unusual)-float64(r.Excused), 0) / float64(r.Count)
}

func p90(r paired.Requests) float64 { return cmp.Or(float64(r.P90), math.NaN()) }

// levels returns a value of the first entry points, and the mean of those that have passed. The traffic of the new release weighs
// both means, so that another mix of requests makes no difference. Because of the control, nor does an outage that both share.
func levels(entries []judgedEntry, value func(paired.Requests) float64) map[string]stats.Pair {
	var former, next, weights float64

	byName := map[string]stats.Pair{}

	for i := range entries {
		r := &entries[i].Runs

		p := stats.Pair{Old: value(r.Old), New: value(r.New)}
		if i < maxPlotted {
			byName[r.Name] = p
		}

		if r.Control != nil && r.Control.Count >= minControl {
			p.Old = value(*r.Control)
		}

		if w := float64(r.New.Count); entries[i].Status == admin.EntryPassed && !math.IsNaN(p.Old+p.New) {
			former += w * p.Old
			next += w * p.New
			weights += w
		}
	}

	byName[""] = stats.Pair{Old: former / weights, New: next / weights}

	return byName
}

// gaugeOf returns the plot for a gate, and how to read its values. That is nil if the gate has no measurements of its own.
func gaugeOf(result gate.Opinion, o *overview) (stats.Gauge, func(*gauges) (stats.Pair, bool)) {
	g, _ := gate.Parse(result.Gate)
	plot := stats.Gauge{Verdict: result.Verdict.String()}

	switch _, factor := g.Limits(); {
	case g.CountsResources():
		plot.Topic = stats.Resources

		return resourceGauge(plot, &o.Usage)
	case !g.CountsTurns():
		return plot, nil
	case factor > 0:
		plot.Topic = stats.Latency
		plot.Title = "Latency so far, p90"
		plot.Unit = stats.Nanoseconds
		plot.Axis = latencyAxis

		return entryGauge(plot, o.Entries, func(g *gauges) map[string]stats.Pair { return g.latency }, func(e judgedEntry) bool {
			return e.Status == admin.EntrySlow || (result.Verdict == gate.NoData && p90(e.Runs.New) > float64(factor)*p90(e.Runs.Old))
		})
	}

	plot.Topic = stats.Errors
	plot.Title = "Error rate so far"
	plot.Unit = stats.Percent
	plot.Axis = errorAxis

	return entryGauge(plot, o.Entries, func(g *gauges) map[string]stats.Pair { return g.errors }, func(e judgedEntry) bool {
		return e.Status != admin.EntrySlow && errorPercent(e.Runs.New) > 0 && !(errorPercent(e.Runs.New) <= errorPercent(e.Runs.Old))
	})
}

// entryGauge plots the first failing or suspect entry point that is worse, or else the mean.
func entryGauge(
	plot stats.Gauge, entries []judgedEntry, of func(*gauges) map[string]stats.Pair, worse func(judgedEntry) bool,
) (stats.Gauge, func(*gauges) (stats.Pair, bool)) {
	name := ""
	plot.Subject = "mean of the entry points that pass"

	switch i := slices.IndexFunc(entries, func(e judgedEntry) bool { return phrase.Alarming(e.Status) && worse(e) }); {
	case i >= 0:
		name = entries[i].Runs.Name
		plot.Subject, plot.Axis = paired.Display(name), 0

		if entries[i].Status == admin.EntrySuspect {
			plot.Verdict = phrase.Suspect
		}
	case len(entries) == 0, plot.Verdict == phrase.Fail:
		return plot, nil
	}

	return plot, func(g *gauges) (stats.Pair, bool) {
		p, ok := of(g)[name]

		return p, ok
	}
}

type plottedResource struct {
	title string
	unit  stats.Unit
	spare float64 // about what the gate allows any release
	of    func(*resources.Usage) float64
}

var plottedResources = []plottedResource{
	{"Live heap", stats.Bytes, 32 << 20, func(u *resources.Usage) float64 { return u.Heap }},
	{"Goroutines", stats.Number, 500, func(u *resources.Usage) float64 { return u.Goroutines }},
	{"File descriptors", stats.Number, 500, func(u *resources.Usage) float64 {
		return float64(cmp.Or(u.Descriptors, &resources.Descriptors{}).Open)
	}},
	{"CPU cores", stats.Number, 0.3, func(u *resources.Usage) float64 { return u.Work.CPU }},
	{"Timers per second", stats.Number, 100, func(u *resources.Usage) float64 { return u.Work.Timers }},
}

// resourceGauge plots the heap or, once the gate has failed, the resource that has grown most.
func resourceGauge(plot stats.Gauge, u *resources.Summary) (stats.Gauge, func(*gauges) (stats.Pair, bool)) {
	growth := func(r plottedResource) float64 { return r.of(&u.New) / (max(r.of(&u.Before), r.of(&u.Old)) + r.spare) }

	r := plottedResources[0]
	if plot.Verdict == phrase.Fail {
		r = slices.MaxFunc(plottedResources, func(a, b plottedResource) int { return cmp.Compare(growth(a), growth(b)) })
	} else {
		plot.Verdict = "" // the gate also passes before it has judged the heap
	}

	if u.New.Nodes == 0 {
		return plot, nil
	}

	plot.Title = r.title
	plot.Subject = "sum of the nodes"
	plot.Unit = r.unit
	plot.Axis = r.spare

	return plot, func(g *gauges) (stats.Pair, bool) {
		return stats.Pair{Old: r.of(&g.usage.Old), New: r.of(&g.usage.New)}, g.usage.New.Nodes > 0
	}
}
