package doctor

import (
	"strings"

	"github.com/segue-cluster/segue/cmd/segue/internal/render"
)

// Text formats findings for a terminal.
func Text(list []Finding) string {
	if len(list) == 0 {
		return "no problems found\n"
	}

	var t render.Sheet

	for _, f := range list {
		t.Line(string(f.Grade), "%s", render.Cell(f.What))

		for line := range strings.Lines(f.Stack) {
			t.Line("", "  %s", render.Cell(strings.TrimSuffix(line, "\n")))
		}

		if f.Next != "" {
			t.Line("", "next: %s", render.Cell(f.Next))
		}
	}

	return t.String()
}

// PrintGaps reports the data that could not be collected.
func (s *Survey) PrintGaps(out *render.Printer) {
	for _, p := range s.parts {
		if p.err != nil {
			out.Notef("not checked: %s: %s", p.File, render.Printable(p.Missing))
		}
	}

	for _, why := range s.trouble.Errors {
		out.Notef("not checked: processes: %s", render.Printable(why))
	}

	for _, x := range s.scrapes {
		if x.err != nil {
			out.Notef("not checked: version, clock and disk of %s: %s", render.Printable(x.node), render.Printable(x.err.Error()))
		}
	}
}
