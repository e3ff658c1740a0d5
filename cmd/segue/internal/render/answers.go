package render

import (
	"fmt"
	"strings"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

// AnswersText formats a report on how two releases handled the same messages, as tables that each follow an empty
// line. It returns "" if a is nil.
func (p *Printer) AnswersText(a *admin.Answers) string {
	if a == nil {
		return ""
	}

	var b strings.Builder

	differences := &Table{Columns: []Column{
		{Name: "HANDLER"},
		{Name: "FIELD"},
		{Name: "DIFFERENCE", Paint: PaintWord},
		{Name: "PROCESSES", Right: true},
		{Name: "EXAMPLE KEYS"},
	}}
	values := &Table{Columns: []Column{{Name: "HANDLER"}, {Name: "FIELD"}, {Name: "KEY"}, {Name: "OLD"}, {Name: "NEW"}, {Name: "MESSAGE"}}}
	skipped := &Table{Columns: []Column{{Name: "NOT COMPARED"}, {Name: "PROCESSES", Right: true}, {Name: "REASON"}}}
	compared := &Table{Columns: []Column{{Name: "COMPARED"}, {Name: "PROCESSES", Right: true}}}

	for _, d := range a.Differences {
		differences.Add(d.Handler, d.Field, phrase.Difference(d), phrase.Count(d.Processes), strings.Join(d.Keys, ", "))

		if e := d.Example; e != nil {
			values.Add(d.Handler, d.Field, e.Key, e.Old, e.New, e.Message)
		}
	}

	for _, h := range a.Compared {
		compared.Add(h.Handler, phrase.Count(h.Processes))
	}

	for _, h := range a.NotCompared {
		skipped.Add(h.Handler, phrase.Count(h.Processes), h.Reason)
	}

	tables := []*Table{skipped, differences, values, compared}
	if a.Verdict == admin.AnswersFail {
		tables = []*Table{differences, values, skipped, compared}
	}

	for _, t := range tables {
		if len(t.Rows) > 0 {
			b.WriteString("\n" + t.Text(p))
		}
	}

	if a.Omitted > 0 {
		fmt.Fprintf(&b, "... and %d more, which segue rehearse shows\n", a.Omitted)
	}

	if a.OmittedUnexpected > 0 && !phrase.Panics(a) {
		fmt.Fprintf(&b, "%s not listed; only listed ones can be accepted, and the next rollout lists the others\n",
			phrase.Plural(a.OmittedUnexpected, "unexpected difference", "unexpected differences"))
	}

	return b.String()
}
