package answers

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

const (
	maxKeys = 3
	// Noise is a difference that also occurs between runs of one release. Runs of a random handler sometimes agree
	// by chance, so a field counts as noise if its [Finding].Noisy is at least this many times its Differs.
	noiseRatio = 100
	// A difference is confirmed by repeating its replay. After this many confirmations without any noise, further
	// differences in the field count without being repeated.
	establishedAfter = 20
)

// A Tally sums up comparisons. The zero value is empty. It is part of the wire format.
type Tally struct {
	Coverage []Coverage `msgpack:"c"`
	Findings []Finding  `msgpack:"f"`
}

// Coverage counts the processes on which a handler was compared, or was not for one reason.
type Coverage struct {
	Handler   string `msgpack:"h"`
	Skipped   string `msgpack:"s"` // the reason, "" if it was compared
	Processes uint64 `msgpack:"n"`
}

// A Finding counts the processes on which a field of a handler differed.
type Finding struct {
	Handler  string   `msgpack:"h"`
	Field    string   `msgpack:"f"`
	Differs  uint64   `msgpack:"n"` // processes on which repeated runs confirmed the difference
	Noisy    uint64   `msgpack:"z"` // processes on which it also differed between runs of one release
	Clock    bool     `msgpack:"c"` // the field turned out to depend on the clock, and so is noise
	Declared bool     `msgpack:"d"`
	Keys     []string `msgpack:"k"`
	Example  *Example `msgpack:"e"`
}

// Example is [admin.DifferenceExample] on the wire.
type Example struct {
	Key     string `msgpack:"k"`
	Message string `msgpack:"m"`
	Old     string `msgpack:"o"`
	New     string `msgpack:"n"`
}

// Established reports whether the field has differed too consistently to be noise, given a number of
// differences that are not counted yet.
func (f *Finding) Established(more uint64) bool {
	return f.Differs+more >= establishedAfter && f.Noisy == 0
}

// Cover adds c to the count for the same handler and reason.
func (t *Tally) Cover(c Coverage) {
	for i := range t.Coverage {
		if have := &t.Coverage[i]; have.Handler == c.Handler && have.Skipped == c.Skipped {
			have.Processes += c.Processes

			return
		}
	}

	t.Coverage = append(t.Coverage, c)
}

// SkipKind counts processes on which no handler was compared.
func (t *Tally) SkipKind(kind, why string, processes uint64) {
	if processes > 0 {
		t.Cover(Coverage{Handler: kind + ".*", Skipped: why, Processes: processes})
	}
}

// Finding returns the entry of a field, which it adds if necessary. The pointer is valid until
// the next call.
func (t *Tally) Finding(handler, field string) *Finding {
	for i := range t.Findings {
		if f := &t.Findings[i]; f.Handler == handler && f.Field == field {
			return f
		}
	}

	t.Findings = append(t.Findings, Finding{Handler: handler, Field: field})

	return &t.Findings[len(t.Findings)-1]
}

// Add merges o into the finding for the same handler and field.
func (t *Tally) Add(o *Finding) {
	f := t.Finding(o.Handler, o.Field)
	f.Differs += o.Differs
	f.Noisy += o.Noisy
	f.Clock = f.Clock || o.Clock
	f.Declared = f.Declared || o.Declared
	f.Example = cmp.Or(f.Example, o.Example)
	f.Keys = append(f.Keys, o.Keys[:min(len(o.Keys), maxKeys-len(f.Keys))]...)
}

// Merge adds another tally.
func (t *Tally) Merge(o *Tally) {
	for _, c := range o.Coverage {
		t.Cover(c)
	}

	for i := range o.Findings {
		t.Add(&o.Findings[i])
	}
}

// Counts returns the findings without keys and values.
func (t *Tally) Counts() []Finding {
	list := slices.Clone(t.Findings)
	for i := range list {
		list[i].Keys, list[i].Example = nil, nil
	}

	return list
}

// Report classifies the findings and derives the verdict of the gate "answers".
func (t *Tally) Report(accepted Accepted) admin.Answers {
	var r admin.Answers

	for _, c := range slices.SortedFunc(slices.Values(t.Coverage), func(a, b Coverage) int {
		return cmp.Or(cmp.Compare(a.Handler, b.Handler), cmp.Compare(a.Skipped, b.Skipped))
	}) {
		if c.Skipped == "" {
			r.Compared = append(r.Compared, admin.ComparedHandler{Handler: c.Handler, Processes: c.Processes})
		} else {
			r.NotCompared = append(r.NotCompared, admin.NotCompared{Handler: c.Handler, Reason: c.Skipped, Processes: c.Processes})
		}
	}

	for i := range t.Findings {
		r.Differences = append(r.Differences, t.Findings[i].difference(accepted))
	}

	order := []admin.DifferenceStatus{admin.DifferenceUnexpected, admin.DifferenceAccepted, admin.DifferenceDeclared, admin.DifferenceNoise}
	rank := func(d *admin.Difference) int {
		if d.Panic {
			return -1
		}

		return slices.Index(order, d.Status)
	}

	slices.SortFunc(r.Differences, func(a, b admin.Difference) int {
		return cmp.Or(rank(&a)-rank(&b), cmp.Compare(a.Handler, b.Handler), cmp.Compare(a.Field, b.Field))
	})

	r.Verdict, r.Summary = judge(&r)

	return r
}

func (f *Finding) difference(accepted Accepted) admin.Difference {
	d := admin.Difference{
		Handler: f.Handler, Field: f.Field, Status: admin.DifferenceUnexpected, Processes: f.Differs,
		Keys: slices.Sorted(slices.Values(f.Keys)), Example: (*admin.DifferenceExample)(f.Example),
	}

	switch {
	case f.Declared:
		d.Status = admin.DifferenceDeclared
	case f.Clock || f.Noisy >= noiseRatio*f.Differs:
		d = admin.Difference{Handler: f.Handler, Field: f.Field, Status: admin.DifferenceNoise, Processes: f.Differs + f.Noisy}
	case f.Field != fieldPanic && accepted.Has(&d):
		d.Status = admin.DifferenceAccepted
	}

	if f.Field == fieldPanic {
		d.Field, d.Panic = fieldError, d.Status == admin.DifferenceUnexpected
	}

	return d
}

func judge(r *admin.Answers) (verdict admin.AnswersVerdict, summary string) {
	if wrong := Unexpected(r); len(wrong) > 0 {
		d := wrong[0]

		symptom := "differs in " + d.Field
		if d.Panic {
			symptom = "panics on the new release"
		}

		summary = fmt.Sprintf("%s %s for %s", d.Handler, symptom, phrase.Plural(d.Processes, "process", "processes"))

		if len(d.Keys) > 0 {
			summary += fmt.Sprintf(", such as %.64q", d.Keys[0])
		}

		if len(wrong) > 1 {
			summary += fmt.Sprintf(" (and %s)", phrase.Plural(len(wrong)-1, "more difference", "more differences"))
		}

		return admin.AnswersFail, summary
	}

	skipped := map[string]bool{}
	for _, n := range r.NotCompared {
		skipped[n.Handler] = true
	}

	switch {
	case len(r.Compared) == 0 && len(skipped) == 0:
		return admin.AnswersNoData, "nothing was compared: there are no processes"
	case len(r.Compared) == 0:
		return admin.AnswersNoData, fmt.Sprintf("nothing was compared (%s: %s)", r.NotCompared[0].Handler, r.NotCompared[0].Reason)
	}

	summary = "no unexpected difference in " + phrase.Plural(len(r.Compared), "handler", "handlers")
	if len(skipped) > 0 {
		summary = phrase.Plural(len(skipped), "handler", "handlers") + " not compared, or not on every process; " + summary
	}

	return admin.AnswersPass, summary
}

// Unexpected returns the differences that fail the gate.
func Unexpected(r *admin.Answers) []admin.Difference {
	return slices.DeleteFunc(slices.Clone(r.Differences), func(d admin.Difference) bool { return d.Status != admin.DifferenceUnexpected })
}
