package paired

// This file judges the entry points that have too few runs for the sequential test.

const (
	minStreak  = 10 // this many runs without a success are no accident of one caller
	minOverdue = 2  // takes the place of minEvents when no further runs can be awaited

	doubtful = 0.01 // the chance of some bad runs below which further runs are worth waiting for
)

// overall returns a result that rests on all runs of both releases.
func (e *entry) overall(status Status, m measure) test {
	return test{status: status, measure: m, seen: e.seen(), next: e.seen(), former: e.byKey.pooled}
}

// judgeFew doubts an entry point that has had no success on the new release, or an unlikely number of bad runs among few. Once
// the wait for further runs is overdue, the exact test decides on one with mostly bad runs.
func (e *entry) judgeFew(m measure, env surroundings) test {
	h, seen := &e.byKey, e.seen()
	if e.added() { // its rejections may be its purpose
		m.next = failures
	}

	bad, failed := seen.count(m.next), seen.count(failures)
	works := seen.without(m.former) > 0

	switch {
	case bad == 0, m.excess(seen, h.pooled) <= m.limit:
		return test{}
	case !works && failed >= minStreak && !h.occurred.has(Failed):
		return e.overall(Proven, m)
	case e.failedBefore(m), failed > 0 && env.outage().failed > 0:
		return test{}
	case works && (bad < minOverdue || !e.improbable(m)):
		return test{}
	case env.overdue && !works && e.conclusive(m), env.overdue && e.mostlyBad(m, env.users):
		return e.overall(Final, m)
	}

	return e.overall(Doubtful, m)
}

// callers returns the series that best tells the callers of the entry point apart.
func (e *entry) callers() *series {
	if e.class == Handler {
		return &e.byKey
	}

	return &e.byClient
}

// improbable reports whether a small sample of runs has too many failures, or one of callers too many bad runs.
func (e *entry) improbable(m measure) bool {
	seen, groups := e.seen(), e.callers()
	faulty := m.next & breakages
	old := Counts(nil).plus(e.byKey.pooled, 1).plus(e.control, 1)
	callers := perGroup(groups.periods[whole].shards, m.next)

	return (seen.Runs() < smallSample && chance(seen.proportion(faulty), old.proportion(faulty)) <= doubtful) ||
		(callers.n < smallSample/2 && chance(callers, perGroup(groups.baseline, m.former)) <= doubtful)
}

// conclusive applies the exact test to an entry point without a success. Rejections count only for callers that had none on the
// old release, and need three of them, or ten runs.
func (e *entry) conclusive(m measure) bool {
	seen, groups := e.seen(), e.callers()
	bad, former := seen.count(m.next), e.byKey.pooled.proportion(m.former)
	callers, regulars := 0, false

	for group, c := range groups.periods[whole].shards {
		before := groups.baseline.at(group)

		switch {
		case c.Runs() == 0:
		case before.count(rejections)+groups.periods[whole].control.at(group).count(rejections) > 0:
			bad -= c.count(m.next & rejections)
		default:
			callers++
			regulars = regulars || before.Runs() > 0
		}
	}

	failed := seen.count(m.next&breakages) >= minOverdue
	scan := !regulars && bad > minStreak*former.n

	return chance(proportion{1, bad}, former) <= errorIfEqual && (failed || (!scan && (callers > minOverdue || bad >= minStreak)))
}

// mostlyBad reports whether most requests and significantly many clients have fared badly, without more of a surge than their
// retries explain.
func (e *entry) mostlyBad(m measure, known *users) bool {
	h := &e.byClient
	all, alone := h.periods[whole], h.periods[solo]
	earlier := (all.both.actual.without(m.former) - alone.both.actual.without(m.former)) / float64(max(all.samples-alone.samples, 1))

	return !e.lasting && h.total.share(m.next) > majority && h.spread(known.among(all.shards), all.control, m) >= 1 &&
		chance(h.total.proportion(m.next), h.pooled.proportion(m.former)) <= errorIfEqual &&
		alone.traffic() <= maxRetries*earlier*float64(alone.samples)
}

// failedBefore reports whether most runs were bad on the old release too, before or during the rollout.
func (e *entry) failedBefore(m measure) bool {
	h := &e.byKey
	if e.class == Handler {
		return max(h.pooled.share(m.former), h.next.sum().expected.share(m.former), h.control.disturbance(m.former).rejected) > majority
	}

	return max(perGroup(e.byClient.baseline, m.former).share, perGroup(e.byClient.periods[whole].control, m.former).share,
		h.control.disturbance(failures).failed) > majority
}

// failingTogether pools the entry points of each class that never failed on the old release, because each may run too rarely for
// a test of its own. If their failures are significant, it returns the one with the most.
func (c *Comparison) failingTogether(limit float64, waivers Waivers) (worst [classes]*entry) {
	var former, next [classes]Counts

	for _, e := range c.sorted {
		h := &e.byKey
		failed := h.total.count(failures)

		// The old release may have counted the requests of an added route, and their failures, under another name.
		if h.occurred.has(Failed) || waivers.Of(e.name) == WaiveFailures || (e.class != Handler && e.added()) {
			continue
		}

		if w := worst[e.class]; w == nil || failed > w.byKey.total.count(failures) {
			worst[e.class] = e
		}

		if !e.added() {
			failed = min(failed, minEvents-1) // from minEvents on, it is tested alone
		}

		former[e.class] = former[e.class].plus(h.pooled, 1)
		next[e.class] = next[e.class].plus(Counts{runs: h.total.Runs(), Failed: failed}, 1)
	}

	for class, n := range next {
		if n.count(failures) < minEvents || strength(n.proportion(failures), former[class].proportion(failures), 0, limit) < 1 {
			worst[class] = nil
		}
	}

	return worst
}
