package paired

import (
	"math"
	"slices"
)

// Callers decide whether a request is rejected, and the requests of one caller are not independent. This file rules out the
// callers as the cause of a fall in successes.

const (
	// Without a control, the share of successful requests may fall by this much, as when many sessions expire together.
	drift = 0.25
	// A larger fall must then hold over this many samples.
	driftSamples = 45

	minGroups  = 4       // fewer groups of clients prove nothing, unless the entry point has no others
	mostGroups = 2.0 / 3 // the share of the groups from which a regression is general
	multiplied = 8       // the factor by which the share of bad runs must grow for groups to count as a whole

	extraTraffic  = 1.25 // the factor by which runs must exceed the usual successes to be a surge
	maxRetries    = 4    // the largest factor that retries of refused users may explain
	keptSuccesses = 0.5  // the factor by which successes may fall with the ordinary traffic
)

// users marks the groups of clients that have had a success at any entry point, on either release.
type users [ClientGroups]bool

func (u *users) add(groups Shards) {
	for group, c := range groups[:min(len(groups), len(u))] {
		u[group] = u[group] || c.without(failures|rejections) > 0
	}
}

// among returns the runs of the marked groups.
func (u *users) among(groups Shards) Shards {
	marked := make(Shards, len(u))

	for group, is := range u {
		if is {
			marked[group] = groups.at(group)
		}
	}

	return marked
}

// callersExplain reports whether the callers, rather than the release, may have caused the rejections in a period.
func (e *entry) callersExplain(h *series, which span, m measure, controlled bool, env surroundings) bool {
	p := h.periods[which]

	switch {
	case !controlled && h.additional(p, m, env.overdue):
		return true
	case h.strata != ofClients:
		return false
	case h.spread(p.shards, p.control, m) < 1, e.lasting && manySucceed(h.periods[whole].shards, m.next):
		return true
	case controlled:
		return false
	case h.total.without(m.former) > 0 && h.spread(env.users.among(p.shards), p.control, m) < 1:
		return true
	}

	// A few paths that have worked on the new release may reject everybody now, as when a game has ended.
	paths := e.byKey.periods[which]
	ended := e.byKey.outliers(paths, m)

	return len(ended) > 0 && !e.byKey.supports(paths, m, ended)
}

// additional reports whether the bad runs came on top of the usual successes, as those of a scan do, rather than in their place.
// That is presumed while a fall in successes may be chance, unless the wait for more data is overdue and the surge is small.
func (h *series) additional(p *period, m measure, overdue bool) bool {
	if alone := h.periods[solo]; alone.samples < p.samples {
		p = alone
	}

	earlier := Counts(nil).plus(h.periods[whole].both.actual, 1).plus(h.periods[solo].both.actual, -1)
	samples := h.periods[whole].samples - h.periods[solo].samples

	if samples < controlPatience || p.both.actual.count(rejections) <= majority*p.both.actual.count(m.former) {
		return false
	}

	scale := float64(p.samples) / float64(samples)
	expected, successes := keptSuccesses*scale*earlier.without(m.former), p.both.actual.without(m.former)
	retries := overdue && p.traffic() <= maxRetries*scale*earlier.without(m.former)
	fewer := successes < expected && (retries || expected-successes > 3*math.Sqrt(expected))

	return p.traffic() > extraTraffic*scale*earlier.without(m.former) && !fewer
}

// againstControl returns the evidence that the new release was worse than the control in a period, where 1 is significant.
func (h *series) againstControl(p *period, m measure) float64 {
	evidence := p.concurrent.strength(m)
	if h.strata != ofClients || evidence == 0 {
		return evidence
	}

	moved, unmoved := p.shards.Since(h.periods[solo].shards), slices.Clone(p.control)

	for group := range unmoved {
		if moved.at(group).Runs() > 0 { // its runs on the old release are of an earlier stage
			unmoved[group] = nil
		}
	}

	return min(evidence, h.spread(moved, unmoved, m))
}

// spread returns the evidence that a regression concerns many clients, where 1 is significant.
func (h *series) spread(next, control Shards, m measure) float64 {
	if h.mostAreWorse(next, control, m) {
		return 1
	}

	evidence := groupEvidence(next, h.baseline, m)
	if perGroup(control, m.former).share > perGroup(h.baseline, m.former).share {
		return min(evidence, groupEvidence(next, control, m))
	}

	return evidence
}

// groupEvidence applies the exact test with each group of clients as one run. That run is bad by the group's share of bad runs.
// If bad runs have multiplied, it is bad as a whole where they are frequent, because each client may have successes too.
func groupEvidence(next, former Shards, m measure) float64 {
	a, b := perGroup(next, m.next), perGroup(former, m.former)

	if frequent := a.share / 2; a.share > multiplied*b.share {
		a.share, b.share = exceeding(next, m.next, frequent)/a.n, exceeding(former, m.former, frequent)/max(b.n, 1)
	}

	if math.Round(a.share*a.n) < minGroups {
		return 0
	}

	return math.Log(chance(a, b)) / math.Log(errorIfEqual)
}

// exceeding counts the groups in which the selected runs exceed a share.
func exceeding(groups Shards, s selection, share float64) (n float64) {
	for _, c := range groups {
		if c.share(s) > share {
			n++
		}
	}

	return n
}

// mostAreWorse reports whether most of the groups that had successes on the old release are worse on the new one.
func (h *series) mostAreWorse(next, control Shards, m measure) bool {
	var known, moved, worse float64

	usual := perGroup(h.baseline, m.former).share
	margin := max(perGroup(next, m.next).share-usual, m.limit)/2 + disturbanceFactor*max(perGroup(control, m.former).share-usual, 0)

	for group, before := range h.baseline {
		if before.without(m.former) == 0 {
			continue
		}

		known++

		if now := next.at(group); now.Runs() > 0 {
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

// manySucceed reports whether over a quarter of the groups of clients have had a success. A rollout makes the moved clients reconnect,
// and only then do those with expired sessions notice, so neither the baseline nor the control has their rejections.
func manySucceed(groups Shards, bad selection) bool {
	balance := 0

	for _, c := range groups {
		if c.without(bad) > 0 {
			balance += 3
		} else if c.Runs() > 0 {
			balance--
		}
	}

	return balance > 0
}
