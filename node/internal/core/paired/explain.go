package paired

// Callers decide whether a request is rejected, and the requests of one caller are not independent. This file rules out the
// callers as the cause of a fall in successes.

const (
	// Without a control, the share of successful requests may fall by this much, as when many sessions expire together.
	drift = 0.25
	// Without counts by client, it may fall by this much.
	coarseDrift = 0.5

	minGroups  = 4       // fewer groups of clients prove nothing, unless the entry point has no others
	mostGroups = 2.0 / 3 // the share of the groups from which a regression is general

	extraTraffic  = 1.25 // the factor from which traffic has surged
	keptSuccesses = 0.75 // the factor by which successes may fall with the ordinary traffic
)

// callersExplain reports whether the callers, rather than the release, may have caused the rejections in a period.
func (e *entry) callersExplain(h *series, which span, m measure, controlled bool) bool {
	p := h.periods[which]

	switch {
	case !controlled && h.additional(p, m):
		return true
	case h.strata != ofClients:
		return false
	case !h.widespread(p, m), e.lasting && mostSucceed(p.shards, m.next):
		return true
	case controlled:
		return false
	}

	// A few paths that have worked on the new release may reject everybody now, as when a game has ended.
	paths := e.byKey.periods[which]
	ended := e.byKey.outliers(paths, m)

	return len(ended) > 0 && !e.byKey.supports(paths, m, ended)
}

// additional reports whether the bad runs came on top of the usual successes, as those of a scan do, rather than in their place.
func (h *series) additional(p *period, m measure) bool {
	if alone := h.periods[solo]; alone.samples < p.samples {
		p = alone
	}

	earlier := Counts(nil).plus(h.periods[whole].both.actual, 1).plus(h.periods[solo].both.actual, -1)
	samples := h.periods[whole].samples - h.periods[solo].samples

	if samples < controlPatience || p.samples == 0 {
		return false
	}

	scale := float64(p.samples) / float64(samples)
	expected, successes := keptSuccesses*scale*earlier.without(m.former), p.both.actual.without(m.former)
	fewer := successes < expected && (expected-successes)*(expected-successes) > 9*expected // three standard deviations

	return p.traffic() > extraTraffic*scale*earlier.Runs() && !fewer
}

// widespread reports whether a regression concerns many clients. Either it is significant when each group of clients counts as
// one run, or most of the groups that had successes are worse.
func (h *series) widespread(p *period, m measure) bool {
	next, former, control := perGroup(p.shards, m.next), perGroup(h.baseline, m.former), perGroup(p.control, m.former)
	disturbed := control.share > former.share+m.limit

	if next.share*next.n >= minGroups && chance(next, former) <= errorIfEqual && (!disturbed || chance(next, control) <= errorIfEqual) {
		return true
	}

	var known, moved, worse float64

	margin := max(next.share-former.share, m.limit)/2 + max(control.share-former.share, 0)

	for group, before := range h.baseline {
		if before.without(m.former) == 0 {
			continue
		}

		known++

		if now := p.shards.at(group); now.Runs() > 0 {
			moved++

			if now.share(m.next) > before.share(m.former)+margin {
				worse++
			}
		}
	}

	return worse > mostGroups*known || (worse >= minGroups && worse > mostGroups*moved)
}

// perGroup returns the share of the selected runs if each group with any run counts as one.
func perGroup(groups Shards, s selection) (p proportion) {
	for _, c := range groups {
		if c.Runs() > 0 {
			p.share += c.share(s)
			p.n++
		}
	}

	p.share /= max(p.n, 1)

	return p
}

// mostSucceed reports whether most groups of clients have had a success. A rollout makes the moved clients reconnect, and only
// then do those with expired sessions notice, so neither the baseline nor the control has their rejections.
func mostSucceed(groups Shards, bad selection) bool {
	balance := 0

	for _, c := range groups {
		if c.without(bad) > 0 {
			balance++
		} else if c.Runs() > 0 {
			balance--
		}
	}

	return balance > 0
}
