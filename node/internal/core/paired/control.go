package paired

import "slices"

const (
	recentSamples = 20 // the number of samples that a timeline keeps

	// The present state of the control (the unmoved shards) is taken from its latest samples, going back until
	// both of these minimums are reached.
	presentSamples = 3
	presentRuns    = 20

	// This log-likelihood ratio suffices to assume a [disturbance]. It is low, because a disturbance only makes
	// the gates more lenient.
	disturbanceEvidence = 2.5
	failureDisturbance  = 0.005 // the smallest rise in the share of failed runs that is a disturbance
	trafficDisturbance  = 0.1   // the same for rejected or slow runs; higher, because they vary with the traffic

	// A disturbance may hit the moved shards harder than the control, by this fraction.
	unevenOutage = 0.25

	// A latency regression, or rejections without a control, must show in each of this many parts of the timeline. Otherwise
	// a single stall, or a moment at which many sessions expire, could fail a release.
	slowParts = 5
)

// A sample holds the counts of some runs, and the counts expected from the baselines of their shards.
// A shard's baseline is its earlier runs on the old release.
type sample struct{ actual, expected Counts }

func (s *sample) add(o sample) {
	s.actual, s.expected = s.actual.plus(o.actual, 1), s.expected.plus(o.expected, 1)
}

// rise returns the actual share of the runs that next selects minus the expected share of those that former selects.
// It returns 0 unless that difference is significantly above limit.
func (s *sample) rise(next, former selection, limit float64) float64 {
	seen, bound := proportion{s.actual.share(next), s.actual.Runs()}, s.expected.share(former)+limit
	if seen.share <= bound || seen.divergence(bound) < disturbanceEvidence {
		return 0
	}

	return seen.share - s.expected.share(former)
}

// slowdown returns an upper estimate of how much slower than expected the runs were, in buckets of the latency
// histogram.
func (s *sample) slowdown() int {
	most := 0

	for i := range len(s.actual) - slower {
		for former := i; former >= 0 && s.rise(over(i), over(former), trafficDisturbance) > 0; former-- {
			most = max(most, i-former+edgesPerDoubling)
		}
	}

	return most
}

// A timeline holds a release's latest samples that have runs, oldest first.
type timeline []sample

func (t timeline) with(s sample) timeline {
	if s.actual.Runs() == 0 {
		return t
	}

	return append(t[max(len(t)+1-recentSamples, 0):], s)
}

func (t timeline) sum() (all sample) {
	for _, s := range t {
		all.add(s)
	}

	return all
}

// A disturbance is a change on shards that did not move, such as the failure of a dependency.
type disturbance struct {
	failed, rejected float64 // increases in the shares of failed runs, and of all unsuccessful ones
	slowdown         int     // in buckets of the latency histogram
}

func (d disturbance) orWorse(o disturbance) disturbance {
	return disturbance{max(d.failed, o.failed), max(d.rejected, o.rejected), max(d.slowdown, o.slowdown)}
}

// sparse reports whether the timeline has too few runs to show an outage at once.
func (t timeline) sparse() bool {
	sum := 0.0
	for _, s := range t[max(len(t)-presentSamples, 0):] {
		sum += s.actual.Runs()
	}

	return sum < presentRuns
}

// disturbance returns the worst change in the present state of the control. It tries ever longer spans,
// because an outage may have begun in the last sample.
func (t timeline) disturbance(unsuccessful selection) (d disturbance) {
	var latest sample

	for i, s := range slices.Backward(t) {
		latest.add(s)
		d = d.orWorse(disturbance{
			failed:   latest.rise(failures, failures, failureDisturbance),
			rejected: latest.rise(unsuccessful, unsuccessful, trafficDisturbance),
			slowdown: latest.slowdown(),
		})

		if len(t)-i >= presentSamples && latest.actual.Runs() >= presentRuns {
			break
		}
	}

	return d
}

// persists reports whether each part of the timeline exceeds its prediction.
func (t timeline) persists(m measure) bool {
	parts := min(len(t), slowParts)

	for i := range parts {
		var part sample
		for _, s := range t[i*len(t)/parts : (i+1)*len(t)/parts] {
			part.add(s)
		}

		if m.excess(part.actual, part.expected) <= m.limit {
			return false
		}
	}

	return true
}

// concurrent compares the new release with the control over the same time slices. A slice stays open until both
// have runs in it, and is then added to the weighted sums.
type concurrent struct {
	openNext, openControl sample

	next, control                 mixture
	expectedNext, expectedControl mixture
}

func (c *concurrent) add(next, control sample) {
	if control.actual.Runs() > 0 && c.openControl.actual.Runs() >= presentRuns {
		// The new release has been idle. Drop the control's older runs, which may predate an outage that the new
		// release's next runs will suffer.
		c.openControl = sample{}
	}

	c.openNext.add(next)
	c.openControl.add(control)

	if c.openNext.actual.Runs() == 0 || c.openControl.actual.Runs() == 0 {
		return
	}

	weight := pairWeight(c.openNext.actual, c.openControl.actual)
	c.next.add(c.openNext.actual, weight)
	c.control.add(c.openControl.actual, weight)
	c.expectedNext.add(c.openNext.expected, weight)
	c.expectedControl.add(c.openControl.expected, weight)
	c.openNext, c.openControl = sample{}, sample{}
}

// calm reports whether the control has behaved as its baseline predicts.
func (c *concurrent) calm(m measure) bool {
	return c.control.sum.share(m.former) <= c.expectedControl.sum.share(m.former)+m.limit
}

// strength returns the evidence that the new release is worse than the control, by more than their baselines differ.
func (c *concurrent) strength(m measure) float64 {
	m.allowance += unevenOutage * max(c.control.sum.share(m.former)-c.expectedControl.sum.share(m.former), 0)
	m.allowance += max(c.expectedNext.sum.share(m.former)-c.expectedControl.sum.share(m.former), 0)

	return m.strength(&c.next, &c.control)
}
