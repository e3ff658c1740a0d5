package paired

import "math"

// The nominal probabilities that a test ever reports a regression by mistake: for a release that is no worse than
// the old one, and for a release that is worse by exactly the gate's limit.
const (
	errorIfEqual = 0.001
	errorAtLimit = 0.05
)

// smallSample is the number of runs below which the likelihood ratio may overstate the evidence, so that an exact test must agree.
const smallSample = 100

// A proportion is the share of n runs that had some outcome.
type proportion struct{ share, n float64 }

// evidence returns the logarithm of the generalized likelihood ratio against the hypothesis that the true
// share of a is at most limit above that of b.
func evidence(a, b proportion, limit float64) float64 {
	if a.n <= 0 || b.n <= 0 || a.share <= b.share+limit {
		return 0
	}

	// The log-likelihood is concave in the true share of b, so bisection on its slope finds the maximum.
	low, high := b.share, a.share-limit

	for range 24 {
		if mid := (low + high) / 2; a.slope(mid+limit)+b.slope(mid) > 0 {
			low = mid
		} else {
			high = mid
		}
	}

	best := (low + high) / 2

	return a.divergence(best+limit) + b.divergence(best)
}

// strength returns the evidence that the share of a exceeds that of b by more than limit, scaled so that 1 or more
// is significant. The threshold is that of a mixture sequential probability ratio test, in Laplace's
// approximation. It grows with the sample, so repeating the test as data arrives does not raise the error rate.
// The share of a may exceed that of b by a further allowance, for reasons other than the release.
func strength(a, b proportion, allowance, limit float64) float64 {
	growth := math.Log1p(min(a.n, b.n)) / 2

	worse := evidence(a, b, allowance)
	if worse > 0 && min(a.n, b.n) < smallSample {
		worse = min(worse, -math.Log(chance(a, b)))
	}

	return min(worse/(growth-math.Log(errorIfEqual)), evidence(a, b, allowance+limit)/(growth-math.Log(errorAtLimit)))
}

// chance returns the probability that a has at least its number of events if its true share equals that of b. This is the
// one-sided form of Fisher's exact test. The gamma function extends it to the fractional counts of weighted samples.
func chance(a, b proportion) float64 {
	if a.n <= 0 || b.n <= 0 || a.share <= b.share {
		return 1
	}

	inA, inB := a.share*a.n, b.share*b.n
	term := math.Exp(logChoose(a.n, inA) + logChoose(b.n, inB) - logChoose(a.n+b.n, inA+inB))
	sum := term

	for ; inA < a.n && inB > 0 && term > sum*1e-9; inA, inB = inA+1, inB-1 {
		term *= (a.n - inA) * inB / ((inA + 1) * (b.n - inB + 1))
		sum += term
	}

	return min(sum, 1)
}

func logChoose(n, k float64) float64 {
	all, _ := math.Lgamma(n + 1)
	chosen, _ := math.Lgamma(k + 1)
	rest, _ := math.Lgamma(n - k + 1)

	return all - chosen - rest
}

func (p proportion) slope(truth float64) float64 {
	return p.n * (p.share - truth) / (truth * (1 - truth))
}

func (p proportion) divergence(truth float64) float64 {
	term := func(seen, expected float64) float64 {
		if seen <= 0 {
			return 0
		}

		return seen * math.Log(seen/expected)
	}

	return p.n * (term(p.share, truth) + term(1-p.share, 1-truth))
}

// A mixture is a weighted average of samples.
type mixture struct {
	sum      Counts
	variance float64 // the variance of sum, in units of one run's variance
}

func (m *mixture) add(sample Counts, weight float64) {
	if n := sample.Runs(); n > 0 {
		m.sum = m.sum.plus(sample, weight/n)
		m.variance += weight * weight / n
	}
}

// size returns the size of an unweighted sample with the same variance.
func (m *mixture) size() float64 {
	if m.variance == 0 {
		return 0
	}

	return m.sum.Runs() * m.sum.Runs() / m.variance
}

// pairWeight returns the Mantel-Haenszel weight of two samples from one stratum, which is a shard or a time slice.
// Both get the same weight, so a shift of traffic between strata does not look like an effect of the release.
func pairWeight(a, b Counts) float64 { return a.Runs() * b.Runs() / (a.Runs() + b.Runs()) }

// A measure is one hypothesis: the share of the runs that next selects on the new release exceeds the share that former
// selects on the old release by at most limit. For latency, the new release is given a longer duration as its threshold.
type measure struct {
	next, former selection
	limit        float64
	allowance    float64 // a further rise that is not due to the release
}

func (m measure) timed() bool { return m.former.first() >= slower }

// rejects reports whether the measure includes runs that a caller can cause.
func (m measure) rejects() bool { return m.former.has(Rejected) }

func (m measure) fails() bool { return !m.timed() && !m.rejects() }

// allowed returns the share of bad runs that the new release may have without being worse than the old one. A run that used
// to fail or be rejected may now be slow instead.
func (m measure) allowed(next, former Counts) float64 {
	repaired := 0.0
	if m.timed() {
		repaired = former.share(failures|rejections) - next.share(failures|rejections)
	}

	return min(former.share(m.former)+max(repaired, 0), 1)
}

func (m measure) excess(next, former Counts) float64 {
	return next.share(m.next) - m.allowed(next, former) - m.allowance
}

func (m measure) strength(next, former *mixture) float64 {
	if m.excess(next.sum, former.sum) <= m.limit {
		return 0
	}

	return strength(proportion{next.sum.share(m.next), next.size()},
		proportion{m.allowed(next.sum, former.sum), former.size()}, m.allowance, m.limit)
}
