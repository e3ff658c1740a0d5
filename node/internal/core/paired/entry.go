package paired

import "cmp"

// An entry holds the measurements of one entry point.
type entry struct {
	name  string
	class Class
	route string // see [Counter.ServedBy]

	byKey    series // by shard, or by group of paths or keys
	byClient series // the same runs by group of clients; empty for a handler

	oldFaults, faults  Faults // on the old release since its nodes started, and on the new release
	failure, rejection string
	lasting            bool // see [Counter.Lasts]
	calls              bool // on the new release; see [Counter.Calls]

	control   Counts // all runs on the old release during the rollout
	settled   Shards // the runs on the new release in settled samples; see [Stage]
	inherited Counts // the runs on the new release that an earlier evaluating node saw
}

func newEntry(name string) *entry {
	e := &entry{name: name, byKey: newSeries(ofPaths), byClient: newSeries(ofClients)}

	e.class, _ = ParseName(name)
	if e.class == Handler {
		e.byKey.strata = ofShards
	}

	return e
}

func (e *entry) seed(history Runs) {
	e.byKey.seed(history.Shards)
	e.byClient.seed(history.Clients)
	e.oldFaults = e.oldFaults.plus(history.Faults.since(e.oldFaults))
	e.lasting = e.lasting || history.Lasting
	e.route = cmp.Or(e.route, history.Route)
}

func (e *entry) advance(former, next Runs, settled bool) {
	e.byKey.advance(former.Shards, next.Shards)
	e.byClient.advance(former.Clients, next.Clients)
	e.oldFaults, e.faults = e.oldFaults.plus(former.Faults), e.faults.plus(next.Faults)
	e.failure, e.rejection = cmp.Or(next.Failure, e.failure), cmp.Or(next.Rejection, e.rejection)
	e.lasting, e.calls = e.lasting || former.Lasting || next.Lasting, e.calls || next.Calls
	e.route = cmp.Or(e.route, former.Route, next.Route)
	e.control = e.control.plus(former.Shards.Total(), 1)

	if settled {
		e.settled = e.settled.Plus(next.Shards)
	}
}

// seen returns all known runs on the new release.
func (e *entry) seen() Counts { return Counts(nil).plus(e.byKey.total, 1).plus(e.inherited, 1) }

// added reports whether the old release has not run the entry point.
func (e *entry) added() bool { return e.byKey.pooled.Runs() == 0 }

// unusual selects the forms of response that are no successes of this entry point: those that the old release never has, and
// those that have turned from the exception into the rule. For a defect, it suffices that it was the exception.
func (e *entry) unusual() (forms selection) {
	if e.byKey.pooled.without(failures|rejections) == 0 {
		return 0
	}

	for o := Empty; o < outcomes; o++ {
		exception := e.byKey.pooled.count(only(o)) < majority*e.byKey.pooled.without(failures|rejections)

		if !e.byKey.occurred.has(o) || (exception && (o == Defective || e.byKey.total.share(only(o)) > majority)) {
			forms |= only(o)
		}
	}

	return forms
}

// unsuccessful selects the outcomes that are no successes.
func (e *entry) unsuccessful() selection { return failures | rejections | e.unusual() }
