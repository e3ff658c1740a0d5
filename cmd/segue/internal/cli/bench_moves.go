package cli

import (
	"fmt"
	"html"
	"os"
	"strings"

	"github.com/segue-cluster/segue/cmd/segue/internal/bench"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
)

// movesTable has one row for each timed move. A cell is empty if its figure was not measured.
func movesTable(moves []bench.Move) *render.Table {
	t := &render.Table{Columns: []render.Column{
		{Name: "MOVE"},
		{Name: "TIME", Right: true},
		{Name: "OF BASELINE", Right: true},
		{Name: "GOAL", Right: true},
		{Name: "", Paint: render.PaintWord},
		{Name: "PAUSE P50", Right: true},
		{Name: "CLIENT P99", Right: true},
		{Name: "OF P99 BEFORE", Right: true},
	}}

	cell := func(v float64, unit string) string {
		if v == 0 {
			return ""
		}

		return withUnit(v, unit)
	}

	for _, m := range moves {
		var verdict string

		switch {
		case m.AtMost == 0 || m.ToBaseline == 0:
		case m.ToBaseline <= m.AtMost:
			verdict = "reached"
		default:
			verdict = "missed"
		}

		t.Add(m.What, cell(m.Seconds, "s"), cell(m.ToBaseline, "x"), cell(m.AtMost, "x"), verdict, cell(m.PauseMS, "ms"),
			cell(m.ClientMS, "ms"), cell(m.ToBefore, "x"))
	}

	return t
}

// writePlot writes the times of the moves as a bar chart in SVG, unless file is empty.
func writePlot(file string, moves []bench.Move) error {
	if file == "" {
		return nil
	}

	const row, labels, bars, margin = 22, 240, 400, 70 // pixels

	longest := 0.0
	for _, m := range moves {
		longest = max(longest, m.Seconds)
	}

	var svg strings.Builder

	fmt.Fprintf(&svg, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" font-family="sans-serif" font-size="13">`+"\n",
		labels+bars+margin, row*(len(moves)+2))
	fmt.Fprintf(&svg,
		`<rect width="100%%" height="100%%" fill="white"/><text x="%d" y="18" font-weight="bold">Time to move all carts</text>`+"\n",
		labels)

	for i, m := range moves {
		color := "#2b6cb0"
		y := row*(i+1) + 8
		width := int(bars * m.Seconds / longest)
		if !strings.HasPrefix(m.Figure, "handoff.") {
			color = "#999999" // another system, shown for comparison
		}

		fmt.Fprintf(&svg, `<text x="%d" y="%d" text-anchor="end">%s</text>`, labels-8, y+13, html.EscapeString(m.What))
		fmt.Fprintf(&svg, `<rect x="%d" y="%d" width="%d" height="16" fill="%s"/>`, labels, y, width, color)
		fmt.Fprintf(&svg, `<text x="%d" y="%d">%s s</text>`+"\n", labels+width+6, y+13, figure(m.Seconds))
	}

	svg.WriteString("</svg>\n")

	if err := os.WriteFile(file, []byte(svg.String()), 0o600); err != nil {
		return fmt.Errorf("write the plot: %w", err)
	}

	return nil
}
