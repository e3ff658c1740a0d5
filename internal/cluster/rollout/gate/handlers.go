package gate

import (
	"fmt"
	"maps"
	"slices"
)

// minStreak is the number of failures, without any success, at which a handler fails the gate without a comparison
// of rates, provided that it never failed on the old release.
const minStreak = 10

// Runs are the outcomes of one handler, or of a kind's node.Loader or node.OnActivate callback.
type Runs struct {
	Succeeded, Failed uint64
	Sample            string // a recent error
}

func (r Runs) count() uint64 { return r.Succeeded + r.Failed }

// exceeds reports whether r, a handler's runs on the new release, proves an error rate more than limit above the
// old release's. The baseline is history, all runs on the old release, because a rare handler may not run there
// during the rollout. If recent, the old release's runs during the rollout, gives a higher rate, that is the
// baseline, so that the outage of a shared dependency is not blamed on the new release.
func (r Runs) exceeds(history, recent Runs, limit float64) bool {
	if r.Failed < minFailures {
		return false
	}

	if r.Succeeded == 0 && r.Failed >= minStreak && history.Failed == 0 {
		return true
	}

	if history.count() == 0 {
		return false
	}

	before := 1 - atLeast(history.Succeeded, history.count())
	if recent.Failed > 0 {
		before = max(before, 1-atLeast(recent.Succeeded, recent.count()))
	}

	return atLeast(r.Failed, r.count()) > before+limit
}

// errorRates evaluates an errors gate, for all turns together and for each handler.
func (g Gate) errorRates(o *Observation) (verdict Verdict, why string) {
	former, next := o.Old, o.New

	// Nodes of Segue 0.2.0 report neither runs per handler nor failed timers. Use those counts only if both
	// releases report them.
	detailed := len(o.History) > 0 && len(next.Handlers) > 0
	if detailed {
		former.Failed, next.Failed = former.Errors(), next.Errors()
	}

	verdict, why = g.errorRate(former, next)
	if !detailed {
		return verdict, why
	}

	worst, most := "", 0.0 // the handler with the most failures beyond its old error rate

	for _, name := range slices.Sorted(maps.Keys(next.Handlers)) {
		r, history := next.Handlers[name], o.History[name]

		excess := float64(r.Failed) - float64(r.count())*share(history.Failed, max(history.count(), 1))
		if excess > most && (verdict == Fail || r.exceeds(history, former.Handlers[name], g.errors)) {
			worst, most = name, excess
		}
	}

	if worst == "" {
		return verdict, why
	}

	r, before := next.Handlers[worst], o.History[worst]
	blame := fmt.Sprintf("%s failed in %d of %d runs on the new release, in %d of %d on the old; sample error: %q",
		worst, r.Failed, r.count(), before.Failed, before.count(), r.Sample)

	if verdict == Fail {
		return Fail, why + "; " + blame
	}

	return Fail, blame
}

func (g Gate) errorRate(former, next Turns) (verdict Verdict, why string) {
	if why := tooFew(former, next); why != "" && !g.failsEarly(former, next) {
		return NoData, why
	}

	before := share(former.Failed, former.Count())

	return failIf(atLeast(next.Failed, next.Count()) > before+g.errors), fmt.Sprintf(
		"%s of %d turns failed on the new release, %s on the old (limit %s)",
		percent(share(next.Failed, next.Count())), next.Count(), percent(before), percent(before+g.errors))
}

// failsEarly reports whether fewer than [Enough] turns already prove a higher error rate: the new release's rate
// exceeds the limit even if the old release's rate is at the upper bound of its confidence interval.
func (g Gate) failsEarly(former, next Turns) bool {
	n := former.Count()

	return n > 0 && next.Failed >= minFailures && atLeast(next.Failed, next.Count()) > 1-atLeast(n-min(n, former.Failed), n)+g.errors
}

func addRuns(a, b map[string]Runs) map[string]Runs {
	if len(b) == 0 {
		return a
	}

	sum := make(map[string]Runs, len(b))
	maps.Copy(sum, a)

	for name, r := range b {
		total := sum[name]
		total.Succeeded, total.Failed = total.Succeeded+r.Succeeded, total.Failed+r.Failed

		if r.Failed > 0 {
			total.Sample = r.Sample
		}

		sum[name] = total
	}

	return sum
}

func subtractRuns(a, b map[string]Runs) map[string]Runs {
	d := maps.Clone(a)

	for name, r := range a {
		r.Succeeded -= min(r.Succeeded, b[name].Succeeded)
		r.Failed -= min(r.Failed, b[name].Failed)
		d[name] = r
	}

	return d
}
