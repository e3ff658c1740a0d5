package gates

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
	"github.com/segue-cluster/segue/internal/dashboard/stats"
)

// maxSamples bounds a series. A full one halves its resolution.
const maxSamples = 240

// A series holds the totals of a rollout over time. Because they are cumulative, dropping a sample
// merges two intervals and loses no turn.
type series struct {
	samples []sample
	last    sample
	gap     time.Duration // minimum distance between samples
}

type sample struct {
	totals totals
	gauges gauges
	at     time.Time
}

func (s *series) add(next sample) {
	next.gauges = gaugesOf(next.totals.Overview)

	s.last = next
	if next.totals.Step == "" { // nothing has been sampled yet
		return
	}

	if n := len(s.samples); n > 0 && !s.last.follows(&s.samples[n-1], s.gap) {
		return
	}

	// Kept for 0.7.0: the totals of that release have the runs of each handler, which are not plotted.
	next.totals.Old.Handlers, next.totals.New.Handlers = nil, nil
	next.totals.Overview = nil

	s.samples = append(s.samples, next)
	if len(s.samples) > maxSamples {
		for i := range maxSamples/2 + 1 {
			s.samples[i] = s.samples[2*i]
		}

		s.samples, s.gap = s.samples[:maxSamples/2+1], 2*max(s.gap, interval)
	}
}

func (s *sample) follows(before *sample, gap time.Duration) bool {
	elapsed := time.Duration(s.totals.ElapsedMS-before.totals.ElapsedMS) * time.Millisecond

	return elapsed >= max(gap, interval/2) // rates over a shorter time are noise
}

func (s *series) trend(results []gate.Opinion) stats.Trend {
	var (
		t    stats.Trend
		ends []*sample
	)

	for i := range s.samples {
		from, to := &s.samples[i], &s.last
		if i+1 < len(s.samples) {
			to = &s.samples[i+1]
		}

		if to.follows(from, 0) {
			// A node that copies samples from the evaluating node gets each up to a second late, so the points are
			// spaced by ElapsedMS rather than by their times of arrival.
			p := between(from, to)
			p.At = s.last.at.Add(time.Duration(to.totals.ElapsedMS-s.last.totals.ElapsedMS) * time.Millisecond)
			t.Points, ends = append(t.Points, p), append(ends, to)
		}
	}

	t.Total = between(&sample{}, &s.last)

	for _, p := range t.Points { // use the last known memory: a release whose nodes have stopped reports 0
		t.Total.Old.Memory, t.Total.New.Memory = cmp.Or(p.Old.Memory, t.Total.Old.Memory), cmp.Or(p.New.Memory, t.Total.New.Memory)
	}

	for _, result := range results {
		t.Gauges = append(t.Gauges, s.gauge(result, ends))
	}

	return t
}

// gauge returns what a gate judges, at the given samples.
func (s *series) gauge(result gate.Opinion, samples []*sample) stats.Gauge {
	g, read := gaugeOf(result, cmp.Or(s.last.totals.Overview, &overview{}))
	if read == nil {
		return g
	}

	value := func(at *sample) stats.Pair {
		if p, ok := read(&at.gauges); ok {
			return p
		}

		return stats.Pair{Old: math.NaN(), New: math.NaN()}
	}

	g.Total = value(&s.last)
	for _, at := range samples {
		g.Values = append(g.Values, value(at))
	}

	return g
}

func between(from, to *sample) stats.Point {
	return stats.Point{
		Length: time.Duration(to.totals.ElapsedMS-from.totals.ElapsedMS) * time.Millisecond, Step: to.totals.Step,
		Old: load(&from.totals.Old, &to.totals.Old), New: load(&from.totals.New, &to.totals.New),
	}
}

func load(from, to *TurnsResponse) stats.Load {
	d := to.turns().Minus(from.turns())

	return stats.Load{Turns: d.Count(), Failed: d.Errors(), P99: d.Quantile(0.99), Memory: to.Memory}
}

// stepOf returns the label of the rollout's current stage or phase in a plot.
func stepOf(ro *ownership.Rollout) string {
	switch {
	case ro.Back(), ro.Phase == ownership.RolledBack, ro.Phase == ownership.Failed:
		return "rollback"
	case ro.Bake > 0 && ro.Phase >= ownership.Baking:
		return "bake"
	}

	return fmt.Sprint(ro.Stages[ro.Stage], "%")
}
