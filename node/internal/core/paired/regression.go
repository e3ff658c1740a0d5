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
	minSurge        = 0.3 // a smaller rise in a shard's traffic (see handler.surge) is noise
	// A shard is not left out as an outlier if the rise in its share of bad runs exceeds its surge by this much,
	// because the extra traffic cannot account for that many.
	undeniableExcess = 0.25
)

// A Status is the result of a search for a regression.
type Status uint8

// The results, by severity.
const (
	None      Status = iota
	Suspected        // the next samples will confirm or refute it
	Proven
	Final // proven, and no later sample can refute it
)

// surroundings hold the service-wide facts that the test of one handler needs.
type surroundings struct {
	alone  bool               // all shards have moved, so there is no control
	outage func() disturbance // the worst disturbance in any handler's control
}

// A finding is the result of testing one measure (a limit on the rise of failed, rejected or slow runs) over one
// period of time.
type finding struct {
	status       Status
	measure      measure
	period       *period
	next, former Counts // the runs on the new and old release, with the same weights
}

func (f *finding) outranks(o *finding) bool {
	return f.status > o.status ||
		(f.status == o.status && f.status != None && f.measure.excess(f.next, f.former) >= o.measure.excess(o.next, o.former))
}

// search returns the worst finding over all periods. The measures must all concern the same outcome: failed,
// rejected or slow runs.
func (h *handler) search(measures []measure, env surroundings) (worst finding) {
	if len(measures) == 0 || h.total.at(measures[0].next) < minEvents {
		return worst
	}

	for _, p := range h.periods() {
		next, former := h.match(p, measures[0].next, nil)

		for _, m := range measures {
			if m.strength(&next, &former) < 1 {
				continue
			}

			f := finding{status: h.confirm(p, m, &next, &former, env), measure: m, period: p, next: next.sum, former: former.sum}
			if f.outranks(&worst) {
				worst = f
			}
		}

		if worst.status == Proven {
			break
		}
	}

	return worst
}

// match pairs the runs on each shard with its baseline, for a comparison of one outcome.
func (h *handler) match(p *period, outcome int, omit []int) (next, former mixture) {
	var unmatched Counts

	// If the handler never failed on the old release, all shards have the same failure rate of zero. Compare with
	// the sum of their baselines (h.pooled), which is a larger sample.
	uniform := outcome == failed && h.pooled.at(failed) == 0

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

	// Compare the remaining shards with the sum of all baselines. Rejections, such as declared errors, depend on
	// the keys, so they are compared only within a shard.
	if outcome != rejected && h.pooled.Runs() > 0 {
		weight := pairWeight(unmatched, h.pooled)
		next.add(unmatched, weight)
		former.add(h.pooled, weight)
	}

	return next, former
}

// confirm rules out other causes for a significant change on the moved shards: a change that the control
// shares, a passing stall, and a change in the traffic of a few keys.
func (h *handler) confirm(p *period, m measure, next, former *mixture, env surroundings) Status {
	controlled := p.concurrent.worse(m)
	if !controlled && (h.solo.samples == 0 || !p.concurrent.calm(m)) {
		return None
	}

	m = h.loosen(m, controlled, env)
	timed := m.next >= slower

	switch {
	case m.strength(next, former) < 1, p.shards.Total().at(m.next) < minEvents:
	case h.redistributed(p, m):
	case timed && !h.next.persists(m):
	case !controlled && p.samples > h.solo.samples && !h.supports(&h.solo, m, nil):
	case !h.supports(p, m, h.outliers(p, m)):
	case timed && len(h.next) < slowParts, !controlled && !env.alone && h.solo.samples < controlPatience:
		return Suspected
	default:
		return Proven
	}

	return None
}

// loosen raises the limits of a measure by the control's last disturbance.
func (h *handler) loosen(m measure, controlled bool, env surroundings) measure {
	d := h.control.disturbance()
	if h.control.sparse() {
		d = d.orWorse(env.outage())
	}

	if m.next >= slower {
		m.next += d.slowdown
	}

	switch {
	case controlled:
	case m.next == failed:
		m.allowance += disturbanceFactor * d.failed
	default:
		m.allowance += disturbanceFactor * max(d.failed, d.rejected)
	}

	return m
}

// supports reports whether a regression still shows, with at least partialStrength, in period p without the shards
// in omit.
func (h *handler) supports(p *period, m measure, omit []int) bool {
	next, former := h.match(p, m.next, omit)

	return m.strength(&next, &former) >= partialStrength
}

// outliers returns the shards that add most to a regression, among those whose traffic could explain it.
func (h *handler) outliers(p *period, m measure) []int {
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
		case m.next == failed && (before.at(failed) == 0 || h.surge(p, shard) < minSurge):
		case m.next != rejected && excess > undeniableExcess+h.surge(p, shard) && h.baseline.at(shard).Runs() >= settledBaseline:
		default:
			list = append(list, shard)
		}
	}

	slices.SortStableFunc(list, func(a, b int) int { return cmp.Compare(impact[b], impact[a]) })

	return list[:min(len(list), maxOutliers, active/2)]
}

// surge returns the fraction of a shard's runs in a period that exceeds its former share of the traffic.
func (h *handler) surge(p *period, shard int) float64 {
	moved := h.moves[shard]
	odds := func(part, all float64) float64 { return part / max(all-part, 1) }

	before := odds(h.baseline.at(shard).Runs(), moved.pooled)
	now := odds(p.shards.at(shard).Runs(), min(p.traffic(), h.whole.traffic()-moved.traffic))

	return max(1-before/now, 0)
}
