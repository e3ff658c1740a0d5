package paired

import (
	"fmt"

	"github.com/segue-cluster/segue/internal/text/phrase"
)

// A Waiver says which part of a fall in successes is intended. None covers panics, hung turns or latency.
type Waiver uint8

// The waivers.
const (
	NoWaiver Waiver = iota
	WaiveRejections
	WaiveFailures // and rejections
)

// Waivers holds waivers by the displayed name of an entry point, with or without its class. That of a handler therefore covers
// the live calls of its name.
type Waivers map[string]Waiver

// Add adds a waiver, unless the name has a wider one.
func (w Waivers) Add(name string, waiver Waiver) { w[name] = max(w[name], waiver) }

// Of returns the waiver for a name in a [Reading].
func (w Waivers) Of(name string) Waiver {
	_, own := ParseName(name)

	return max(w[own], w[Display(name)])
}

// Errors finds the entry points whose share of successes has fallen by more than limit, and those with panics or hung turns
// that the old release does not have.
func (c *Comparison) Errors(limit float64, waivers Waivers) Findings {
	joint := c.failingTogether(limit, waivers)

	return c.findings(func(e *entry, env surroundings) Finding {
		if f := c.newFault(e); f.Status != None || waivers.Of(e.name) == WaiveFailures {
			return f
		}

		// Failures are also tested alone, because no caller explains them, and the noise of rejections could hide them.
		faulty := e.unsuccessful() & breakages
		m := measure{next: faulty, former: faulty, limit: limit}
		t := e.search(&e.byKey, []measure{m}, env)

		if t.status < Proven && joint[e.class] == e {
			t = e.overall(Proven, m)
		}

		var undecided selection

		if waivers.Of(e.name) == NoWaiver {
			var excused selection

			excused, undecided = c.excused(e)
			m.next, m.former = e.unsuccessful()&^excused, e.unsuccessful()
			t = t.orWorse(e.searchRejections(m, env))
		}

		m.next |= undecided & m.former

		return e.describe(t.orWorse(e.judgeFew(m, env)))
	})
}

// searchRejections tests a measure that selects all unsuccessful runs.
func (e *entry) searchRejections(m measure, env surroundings) test {
	switch {
	case e.byKey.total.count(m.next&^failures) == 0:
		return test{}
	case e.class == Handler:
		return e.search(&e.byKey, []measure{m}, env)
	}

	return e.search(&e.byClient, []measure{m}, env)
}

// symptoms holds the words that precede the number of bad runs.
var symptoms = [outcomes]string{
	Failed:     "failed in",
	Rejected:   "rejected",
	Missing:    "rejected",
	Removed:    "was missing for",
	Outdated:   "lacked the file for",
	Empty:      "had an empty response to",
	Redirected: "redirected",
	Unanswered: "did not answer",
	Defective:  "had a defective response to",
}

// describe words the result of a test by the outcome whose share has risen most.
func (e *entry) describe(t test) Finding {
	if t.status == None {
		return Finding{}
	}

	main, most := Failed, -1.0

	for o := Failed; o < outcomes; o++ {
		if rise := t.next.share(only(o)) - t.former.share(only(o)); t.measure.next.has(o) && rise > most {
			main, most = o, rise
		}
	}

	f := Finding{Status: t.status, Cause: Rejections, excess: t.excess()}
	f.Why = fmt.Sprintf("%s %s %s of %s on the new release",
		Display(e.name), symptoms[main], phrase.Count(uint64(t.seen.count(t.measure.next))), e.runsOf(&t))

	if !e.added() {
		f.Why += ", against " + percent(t.former.share(t.measure.former)) + " on the old"
	}

	sample := e.rejection
	if main == Failed || main == Defective {
		f.Cause, sample = Failures, e.failure
	}

	if main == Failed && float64(e.faults.Panics) > majority*e.byKey.total.count(failures) {
		f.Cause, sample = Panics, e.faults.Panic
	}

	if sample != "" && (!main.Timed() || main == Defective) {
		f.Why += fmt.Sprintf(": %q", sample)
	}

	return f
}

// runsOf words the number of runs that a test covers.
func (e *entry) runsOf(t *test) string {
	unit := "request"
	if e.class == Handler {
		unit = "run"
	}

	if t.seen.Runs() < e.byKey.total.Runs() {
		unit = "recent " + unit
	}

	return phrase.Plural(uint64(t.seen.Runs()), unit, unit+"s")
}
