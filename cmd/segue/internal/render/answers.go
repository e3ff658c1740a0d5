package render

import (
	"fmt"
	"strings"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/phrase"
)

// AnswersText returns the tables of a comparison of behavior, each after an empty line. The
// report may be nil.
func (p *Printer) AnswersText(a *admin.Answers) string {
	if a == nil {
		return ""
	}

	var b strings.Builder

	differences := &Table{Columns: []Column{{Name: "HANDLER"}, {Name: "FIELD"}, {Name: "DIFFERENCE"}, {Name: "PROCESSES", Right: true}, {Name: "EXAMPLE KEYS"}}}
	values := &Table{Columns: []Column{{Name: "HANDLER"}, {Name: "FIELD"}, {Name: "KEY"}, {Name: "OLD"}, {Name: "NEW"}, {Name: "MESSAGE"}}}
	handlers := &Table{Columns: []Column{{Name: "HANDLER"}, {Name: "PROCESSES", Right: true}, {Name: "COMPARED"}}}

	for _, d := range a.Differences {
		differences.Add(d.Handler, d.Field, string(d.Status), phrase.Count(d.Processes), strings.Join(d.Keys, ", "))

		if e := d.Example; e != nil {
			values.Add(d.Handler, d.Field, e.Key, e.Old, e.New, e.Message)
		}
	}

	for _, h := range a.Compared {
		handlers.Add(h.Handler, phrase.Count(h.Processes), "yes")
	}

	for _, h := range a.NotCompared {
		handlers.Add(h.Handler, phrase.Count(h.Processes), "no: "+h.Reason)
	}

	for _, t := range []*Table{differences, values, handlers} {
		if len(t.Rows) > 0 {
			b.WriteString("\n" + t.Text(p))
		}
	}

	if a.Omitted > 0 {
		fmt.Fprintf(&b, "... and %d more, which segue rehearse shows\n", a.Omitted)
	}

	return b.String()
}
