package paired

import (
	"cmp"
	"slices"
)

const (
	minEvents = 5 // fewer failed or slow runs prove nothing
	// The moved shards are compared with their baseline (their runs on the old release) and with the control (the
	// unmoved shards). After this many samples without a run of the control, the baseline alone decides.
	controlPatience = 10
	// A disturbance is a worsening of the control, as in the outage of a dependency. Without a control, the last
	// disturbance is assumed to continue, and to hit the moved shards harder by this factor.
	disturbanceFactor = 3

	maxOutliers     = 3   // a regression must remain when up to this many shards are left out
	partialStrength = 0.3 // the evidence that a subset of the data must reach, where 1 is significant
	minSurge        = 0.3 // a smaller rise in a shard's traffic (see series.surge) is noise
	// A shard is not left out as an outlier if the rise in its share of bad runs exceeds its surge by this much,
	// because the extra traffic cannot account for that many.
	undeniableExcess = 0.25
)

// surroundings hold the service-wide facts that the test of one entry point needs.
type surroundings struct {
	alone   bool // all shards have moved, so there is no control
	overdue bool // see [Stage]
	users   *users
	outage  func() disturbance // the worst disturbance in any entry point's control
}

// A test is the result of testing one measure over one period of time.
type test struct {
	status       Status
	measure      measure
	seen         Counts // the runs on the new release
	next, former Counts // the runs on the new and old release, with the same weights
}

func (t test) excess() float64 { return t.measure.excess(t.next, t.former) }

func (t test) orWorse(o test) test {
	if o.status > t.status {
		return o
	}

	return t
}

// search returns the worst result over all periods of one of the entry point's series. There are several measures only for
// latency.
func (e *entry) search(h *series, measures []measure, env surroundings) (worst test) {
	if len(measures) == 0 || h.total.count(measures[0].next) < minEvents {
		return worst
	}

	for which, p := range h.periods {
		if p == nil || worst.status == Proven {
			continue
		}

		next, former := h.match(p, measures[0], nil)

		for _, m := range measures {
			if m.strength(&next, &former) < 1 {
				continue
			}

			t := test{e.confirm(h, span(which), m, &next, &former, env), m, p.shards.Total(), next.sum, former.sum}
			if t.status > worst.status || (t.status == worst.status && t.excess() >= worst.excess()) {
				worst = t
			}
		}
	}

	return worst
}

// match pairs the runs on each shard with its baseline.
func (h *series) match(p *period, m measure, omit []int) (next, former mixture) {
	var unmatched Counts

	// If the old release had no bad run, all shards have the same rate of zero, and the sum of their baselines is a larger
	// sample. The same sum stands in for paths: a group in which a scanner was rejected says nothing about the other paths in it.
	uniform := (!m.timed() && h.pooled.count(m.former) == 0) || (m.rejects() && h.strata == ofPaths)

	for shard, c := range p.shards {
		switch before := h.baseline.at(shard); {
		case c.Runs() == 0, slices.Contains(omit, shard):
		case uniform, before.Runs() == 0:
			unmatched = unmatched.plus(c, 1)
		default:
			weight := pairWeight(c, before)
			next.add(c, weight)
			former.add(before, weight)
		}
	}

	// Compare the remaining shards with the sum of all baselines.
	if h.pooled.Runs() > 0 {
		weight := pairWeight(unmatched, h.pooled)
		next.add(unmatched, weight)
		former.add(h.pooled, weight)
	}

	return next, former
}

// confirm rules out other causes for a significant change on the moved shards: a change that the control
// shares, a passing stall, and a change in the traffic of a few keys or clients.
func (e *entry) confirm(h *series, which span, m measure, next, former *mixture, env surroundings) Status {
	p, alone := h.periods[which], h.periods[solo]
	against := h.againstControl(p, m)

	controlled := against >= 1
	if !controlled && (alone.samples == 0 || !p.concurrent.calm(m)) {
		return None
	}

	m = h.loosen(m, controlled, env)

	mayDrift := h.strata == ofClients && against < partialStrength
	if mayDrift {
		m.limit = max(m.limit, drift*(1-h.pooled.share(m.former)))
	}

	switch {
	case m.strength(next, former) < 1, p.shards.Total().count(m.next) < minEvents:
	case h.redistributed(p, m):
	case (m.timed() || mayDrift) && !h.next.persists(m):
	case !controlled && p.samples > alone.samples && !h.supports(alone, m, nil):
	case h.strata != ofClients && !h.supports(p, m, h.outliers(p, m)):
	case m.rejects() && e.callersExplain(h, which, m, controlled, env):
	case m.timed() && len(h.next) < slowParts, mayDrift && p.samples < driftSamples,
		!controlled && !env.alone && alone.samples < controlPatience:
		return Suspected
	default:
		return Proven
	}

	return None
}

// loosen raises the limits of a measure by the control's last disturbance.
func (h *series) loosen(m measure, controlled bool, env surroundings) measure {
	unsuccessful := rejections
	if m.rejects() {
		unsuccessful = m.former
	}

	d := h.control.disturbance(unsuccessful)
	if h.control.sparse() {
		d = d.orWorse(env.outage())
	}

	if m.timed() {
		m.next <<= d.slowdown
	}

	switch {
	case controlled:
	case m.fails():
		m.allowance += disturbanceFactor * d.failed
	default:
		m.allowance += disturbanceFactor * max(d.failed, d.rejected)
	}

	return m
}

// redistributed reports whether a route may look worse only because its failing or slow clients were passed to
// the new release. Both releases together are then no worse than the baseline.
func (h *series) redistributed(p *period, m measure) bool {
	if h.strata != ofPaths || h.pooled.count(m.former) == 0 {
		return false
	}

	both := proportion{p.both.actual.share(m.next), p.both.actual.Runs()}
	before := proportion{p.both.expected.share(m.next), h.pooled.Runs()}

	return strength(both, before, 0, m.limit) < 1
}

// supports reports whether a regression still shows, with at least partialStrength, in period p without the shards
// in omit.
func (h *series) supports(p *period, m measure, omit []int) bool {
	next, former := h.match(p, m, omit)

	return m.strength(&next, &former) >= partialStrength
}

// outliers returns the shards that add most to a regression, among those whose traffic could explain it.
func (h *series) outliers(p *period, m measure) []int {
	var list []int

	active, impact := 0, make([]float64, len(p.shards))

	for shard, c := range p.shards {
		if c.Runs() == 0 {
			continue
		}

		active++

		before := h.baseline.at(shard)
		if before.Runs() == 0 {
			before = h.pooled
		}

		excess := m.excess(c, before)
		impact[shard] = excess * pairWeight(c, before)

		switch {
		case excess <= 0:
		// Traffic explains more failures only if the shard failed before and now gets more calls. Otherwise the
		// shard is no outlier.
		case m.fails() && (before.count(m.former) == 0 || h.surge(p, shard) < minSurge):
		case !m.rejects() && excess > undeniableExcess+h.surge(p, shard) && h.baseline.at(shard).Runs() >= settledBaseline:
		case m.rejects() && h.strata == ofPaths && h.periods[whole].shards.at(shard).without(m.former) == 0:
		default:
			list = append(list, shard)
		}
	}

	slices.SortStableFunc(list, func(a, b int) int { return cmp.Compare(impact[b], impact[a]) })

	list = list[:min(len(list), maxOutliers)]

	// The rejections of a few keys that the old release has hardly served prove nothing, even if no other key has run.
	unknown := !slices.ContainsFunc(list, func(shard int) bool { return h.baseline.at(shard).without(m.former) >= minStreak })
	if m.rejects() && h.strata == ofShards && unknown {
		return list
	}

	return list[:min(len(list), active/2)]
}

// surge returns the fraction of a shard's runs in a period that exceeds its former share of the traffic.
func (h *series) surge(p *period, shard int) float64 {
	moved := h.moves[shard]
	odds := func(part, all float64) float64 { return part / max(all-part, 1) }

	before := odds(h.baseline.at(shard).Runs(), moved.pooled)
	now := odds(p.shards.at(shard).Runs(), min(p.traffic(), h.periods[whole].traffic()-moved.traffic))

	return max(1-before/now, 0)
}
