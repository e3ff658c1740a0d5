package paired

import (
	"cmp"
	"slices"
)

// Lengths of the periods that restart regularly, in samples of about a second. They are tested beside the whole
// rollout, in whose totals a good start would dilute a later regression.
const (
	shortPeriod = 20
	longPeriod  = 300
)

// settledBaseline is the number of runs from which a baseline (the runs on the old release) is large enough to
// leave out samples taken during an outage.
const settledBaseline = 100

// A handler holds the measurements of one message handler, or of a kind's node.Loader or node.OnActivate function.
type handler struct {
	route bool // it is an HTTP route

	oldFaults, faults Faults // on the old release since its nodes started, and on the new release

	baseline  Shards // runs on the old release
	pooled    Counts // the sum of baseline over all shards
	oldFailed bool   // some run failed on the old release, even if the baseline omits it

	total              Counts // runs on the new release
	failure, rejection string
	moves              map[int]move // by shard

	next, control timeline

	whole       period
	short, long *period // nil until their first restart, before which they would equal whole
	solo        period  // the period since the last run on an unmoved shard
}

// A move holds the run counts handler.pooled and handler.whole.traffic as of a shard's first run on the new
// release. They serve to compare the shard's share of the traffic before and after it moved.
type move struct{ pooled, traffic float64 }

// A period holds the runs of the new release in a span of time.
type period struct {
	shards     Shards
	concurrent concurrent
	samples    int
	both       sample // runs on both releases
}

func (p *period) traffic() float64 { return p.both.actual.Runs() }

func (h *handler) seed(history Shards) {
	h.baseline = extend(h.baseline, len(history))

	for shard, c := range history {
		if c.Runs() > h.baseline[shard].Runs() {
			h.baseline[shard] = Counts(nil).plus(c, 1)
		}
	}

	h.pooled = h.baseline.Total()
	h.oldFailed = h.oldFailed || h.pooled.at(failed) > 0
}

func (h *handler) advance(former, next Runs) {
	control, moved := h.predict(former.Shards), h.predict(next.Shards)
	h.control, h.next = h.control.with(control), h.next.with(moved)
	h.oldFailed = h.oldFailed || control.actual.at(failed) > 0
	h.oldFaults, h.faults = h.oldFaults.plus(former.Faults), h.faults.plus(next.Faults)

	// Once a route's clients are split between the releases, the old release's clients are no longer a representative baseline.
	split := h.route && h.total.Runs()+moved.actual.Runs() > 0

	// Leave the sample out of the baseline if the old release's failures have jumped. Such an outage would make
	// failures look normal, and hide a regression when these shards move in a later stage.
	if h.pooled.Runs() < settledBaseline || (!split && control.rise(failed, failed, trafficDisturbance) == 0) {
		h.baseline, h.pooled = h.baseline.Plus(former.Shards), h.pooled.plus(control.actual, 1)
	}

	for shard, c := range next.Shards {
		if len(c) > 0 && h.whole.shards.at(shard) == nil {
			h.moves[shard] = move{h.pooled.Runs(), h.whole.traffic()}
		}
	}

	h.total = h.total.plus(moved.actual, 1)
	h.failure, h.rejection = cmp.Or(next.Failure, h.failure), cmp.Or(next.Rejection, h.rejection)
	h.restartPeriods()

	for _, p := range h.periods() {
		if p == &h.solo && control.actual.Runs() > 0 {
			h.solo = period{}

			continue
		}

		p.shards = p.shards.Plus(next.Shards)
		p.concurrent.add(moved, control)
		p.both.add(control)
		p.both.add(moved)
		p.samples++
	}
}

func (h *handler) restartPeriods() {
	if n := h.whole.samples; n > 0 && n%shortPeriod == 0 {
		h.short = &period{}

		if n%longPeriod == 0 {
			h.long = &period{}
		}
	}
}

func (h *handler) periods() []*period {
	return slices.DeleteFunc([]*period{&h.whole, &h.solo, h.long, h.short}, func(p *period) bool { return p == nil })
}

// predict returns the sum of the given runs, and the counts expected if each shard behaved as in its baseline. A
// shard without a baseline uses that of all shards together.
func (h *handler) predict(shards Shards) (s sample) {
	for shard, c := range shards {
		if len(c) == 0 {
			continue
		}

		before := h.baseline.at(shard)
		if before.Runs() == 0 {
			before = h.pooled
		}

		s.actual = s.actual.plus(c, 1)
		s.expected = s.expected.plus(before, c.Runs()/max(before.Runs(), 1))
	}

	return s
}
