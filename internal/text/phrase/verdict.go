package phrase

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

// The results of a [Verdict]. A node gives a gate only Fail, NoData and Pass.
const (
	Fail    = "fail"
	Suspect = "suspect"
	NoData  = "no data"
	Partial = "partial" // the gates pass, but have judged at most half of the entry points, or have excused many errors
	Pass    = "pass"
)

// A Verdict sums up the gates of a rollout. Each sentence appears in only one of its fields.
type Verdict struct {
	Result   string // "" if the gates have nothing to say
	Headline string // what has failed or is suspect, or else how much was judged
	Message  string // of the rollout

	Gates   []admin.Opinion    // failing ones first
	Entries []admin.EntryPoint // failing ones first
	Omitted []string           // a line for each status whose entry points are not all in Entries
}

// VerdictOf returns the verdict on a rollout. Unless all is set, it lists only a few entry points of each status.
func VerdictOf(ro *admin.Rollout, all bool) Verdict {
	m := cmp.Or(ro.Measurements, &admin.Measurements{})
	v := Verdict{Gates: slices.Clone(ro.Opinions), Entries: entryPoints(m)}

	v.Message = strings.Replace(ro.Message, AcceptHint(ro.Revision), "", 1) // see [Acceptable]

	order := []string{Fail, Suspect, NoData, Pass}
	worstFirst := func(a, b admin.Opinion) int { return slices.Index(order, a.Verdict) - slices.Index(order, b.Verdict) }

	slices.SortStableFunc(v.Gates, worstFirst)
	v.conclude(ro, m)
	v.dropRepetitions()
	slices.SortStableFunc(v.Gates, worstFirst) // one may have turned out suspect

	if !all {
		v.Entries, v.Omitted = shortList(v.Entries)
	}

	return v
}

func (v *Verdict) conclude(ro *admin.Rollout, m *admin.Measurements) {
	back := slices.Contains([]admin.Phase{admin.Aborting, admin.RollingBack, admin.RolledBack, admin.Failed}, ro.Phase)
	//stylecheck:prose the log keeps only the message, which begins with the gate; without a match it is shown as it is
	cited := func(gate string) bool { return strings.HasPrefix(v.Message, gate+": ") }

	switch {
	case len(v.Gates) > 0 && v.Gates[0].Verdict == Fail:
		v.Result, v.Headline = Fail, v.Gates[0].Why

		if cited(v.Gates[0].Gate) { // perhaps with the counts of a second earlier
			v.Message = ""
		}
	case back && slices.ContainsFunc(ro.Gates, cited): // this node has not seen the gate fail
		v.Result, v.Headline = Fail, v.Message
		v.Gates = slices.DeleteFunc(v.Gates, func(o admin.Opinion) bool { return cited(o.Gate) })
	case len(v.Entries) > 0 && Alarming(v.Entries[0].Status):
		v.Result, v.Headline = Suspect, v.Entries[0].Why
	case back, len(v.Gates) == 0:
	default:
		v.weigh(m, len(v.Gates) >= len(ro.Gates) && v.Gates[0].Verdict == Pass)
	}
}

// weigh concludes from the coverage, once no gate has found anything.
func (v *Verdict) weigh(m *admin.Measurements, passed bool) {
	judged := count(v.Entries, func(e admin.EntryPoint) bool { return e.Status != admin.EntryNotJudged })
	worse := count(v.Entries, looksWorse)

	switch {
	case m.Coverage != "":
		v.Headline = "judged " + m.Coverage
	case passed:
		v.Headline = Plural(len(v.Gates), "gate passes", "gates pass")
	default:
		v.Headline = "not every gate has a result"
	}

	switch {
	case !passed, judged == 0 && m.Coverage != "":
		v.Result = NoData
	case worse > 0, len(v.Entries) > 0 && 2*judged <= len(v.Entries):
		v.Result = Partial
	default:
		v.Result = Pass
	}

	for i := range v.Gates {
		v.Gates[i].Why = strings.Replace(v.Gates[i].Why, v.Headline+"; ", "", 1)
	}

	if n := count(v.Entries, func(e admin.EntryPoint) bool { return e.Status == admin.EntryIntended }); n > 0 {
		v.Headline += "; " + Plural(n, "intended change", "intended changes")
	}

	if worse > 0 {
		v.Headline += "; " + Plural(worse, "entry point has", "entry points have") + " more errors, which no gate attributes to the release"
	}
}

func (v *Verdict) dropRepetitions() {
	said := []string{v.Headline}

	for i := range v.Gates {
		g := &v.Gates[i]
		if v.Result == Suspect && overlap(g.Why, v.Headline) {
			v.Headline, g.Verdict = g.Why, Suspect
		}

		said = append(said, g.Why)

		if g.Why == v.Headline {
			g.Why = g.Gate
		}
	}

	drop := func(text *string) {
		if slices.ContainsFunc(said, func(s string) bool { return overlap(s, *text) }) {
			*text = ""
		}
	}

	drop(&v.Message)

	for i := range v.Entries {
		drop(&v.Entries[i].Why)
	}
}

// overlap reports whether a text contains the start of a sentence. The end of either may have been clipped.
func overlap(text, sentence string) bool {
	const start = 400

	return sentence != "" && strings.Contains(text, sentence[:min(len(sentence), start)])
}

// AcceptHint returns the end of the message of a rollout whose failure can be accepted.
func AcceptHint(revision segue.Revision) string {
	return fmt.Sprint("; if that is intended: segue rollout accept ", revision)
}

// Acceptable reports whether a rollout has differences or regressions left that an operator can accept.
func Acceptable(ro *admin.Rollout) bool {
	if a := ro.Ledger.Answers; a != nil && a.Verdict == admin.AnswersFail {
		return Unexpected(a) && !Panics(a)
	}

	return slices.ContainsFunc(ro.Ledger.Regressions, func(r admin.Regression) bool { return !r.Accepted })
}

// Unexpected reports whether a difference still fails the gate "answers".
func Unexpected(a *admin.Answers) bool {
	return slices.ContainsFunc(a.Differences, func(d admin.Difference) bool { return d.Status == admin.DifferenceUnexpected })
}

// Panics reports whether a handler panics only on the new release.
func Panics(a *admin.Answers) bool {
	return slices.ContainsFunc(a.Differences, func(d admin.Difference) bool { return d.Panic })
}

// Difference returns the status of a difference, or "panic".
func Difference(d admin.Difference) string {
	if d.Panic {
		return "panic"
	}

	return string(d.Status)
}
