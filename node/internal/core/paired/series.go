package paired

// Lengths of the periods that restart regularly, in samples of about a second. They are tested beside the whole
// rollout, in whose totals a good start would dilute a later regression.
const (
	shortPeriod = 20
	longPeriod  = 300
)

// settledBaseline is the number of runs from which a baseline (the runs on the old release) is large enough to
// leave out samples taken during an outage.
const settledBaseline = 100

// A stratification says what takes the place of shards in a series.
type stratification uint8

const (
	ofShards stratification = iota
	ofPaths
	ofClients
)

// A span identifies one of the periods that are tested.
type span uint8

const (
	whole span = iota
	solo       // since the last run of the control
	long
	short

	spans = iota
)

// A series holds the runs of one entry point over time, by shard or by what takes the place of shards.
type series struct {
	strata stratification

	baseline Shards    // runs on the old release
	pooled   Counts    // the sum of baseline over all shards
	occurred selection // the outcomes of all runs on the old release, even if the baseline omits them

	total Counts       // runs on the new release
	moves map[int]move // by shard

	next, control timeline

	periods [spans]*period // long and short are nil until their first restart, before which they would equal whole
}

func newSeries(strata stratification) series {
	return series{strata: strata, moves: map[int]move{}, periods: [spans]*period{whole: {}, solo: {}}}
}

// A move holds the run counts of the baseline and of the whole rollout as of a shard's first run on the new
// release. They serve to compare the shard's share of the traffic before and after it moved.
type move struct{ pooled, traffic float64 }

// A period holds the runs of the new release in a span of time.
type period struct {
	shards     Shards
	control    Shards // the runs of the old release; kept only by client
	concurrent concurrent
	samples    int
	both       sample // runs on both releases
}

func (p *period) traffic() float64 { return p.both.actual.Runs() }

func (h *series) seed(history Shards) {
	h.baseline = extend(h.baseline, len(history))

	for shard, c := range history {
		if c.Runs() > h.baseline[shard].Runs() {
			h.baseline[shard] = Counts(nil).plus(c, 1)
		}
	}

	h.pooled = h.baseline.Total()
	h.occurred |= h.pooled.outcomes()
}

func (h *series) advance(former, next Shards) {
	control, moved := h.predict(former), h.predict(next)
	h.control, h.next = h.control.with(control), h.next.with(moved)
	h.occurred |= control.actual.outcomes()

	// Once a route's clients are split between the releases, the old release's clients are no longer a representative baseline.
	split := h.strata != ofShards && h.total.Runs()+moved.actual.Runs() > 0

	// Leave the sample out of the baseline if the old release's failures have jumped. Such an outage would make
	// failures look normal, and hide a regression when these shards move in a later stage.
	if h.pooled.Runs() < settledBaseline || (!split && control.rise(failures, failures, trafficDisturbance) == 0) {
		h.baseline, h.pooled = h.baseline.Plus(former), h.pooled.plus(control.actual, 1)
	}

	for shard, c := range next {
		if len(c) > 0 && h.periods[whole].shards.at(shard) == nil {
			h.moves[shard] = move{h.pooled.Runs(), h.periods[whole].traffic()}
		}
	}

	h.total = h.total.plus(moved.actual, 1)
	h.restartPeriods()

	for _, p := range h.periods {
		if p == nil {
			continue
		}

		if h.strata == ofClients {
			p.control = p.control.Plus(former)
		}

		p.shards = p.shards.Plus(next)
		p.concurrent.add(moved, control)
		p.both.add(control)
		p.both.add(moved)
		p.samples++
	}

	if control.actual.Runs() > 0 {
		h.periods[solo] = &period{}
	}
}

func (h *series) restartPeriods() {
	if n := h.periods[whole].samples; n > 0 && n%shortPeriod == 0 {
		h.periods[short] = &period{}

		if n%longPeriod == 0 {
			h.periods[long] = &period{}
		}
	}
}

// predict returns the sum of the given runs, and the counts expected if each shard behaved as in its baseline. A
// shard without a baseline uses that of all shards together.
func (h *series) predict(shards Shards) (s sample) {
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
