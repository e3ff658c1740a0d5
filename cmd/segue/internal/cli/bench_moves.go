package cli

import (
	"github.com/segue-cluster/segue/cmd/segue/internal/bench"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
)

// movesTable has one row for each timed move. A cell is empty if its figure was not measured.
func movesTable(moves []bench.Move) *render.Table {
	t := &render.Table{Columns: []render.Column{
		{Name: "MOVE"},
		{Name: "TIME", Right: true},
		{Name: "OF BASELINE", Right: true},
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
		t.Add(m.What, cell(m.Seconds, "s"), cell(m.ToBaseline, "x"), cell(m.PauseMS, "ms"),
			cell(m.ClientMS, "ms"), cell(m.ToBefore, "x"))
	}

	return t
}
