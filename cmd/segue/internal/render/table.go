package render

import (
	"strings"
	"unicode/utf8"
)

// Table aligns rows in columns. Color codes do not count towards the width.
type Table struct {
	Columns []Column
	Rows    [][]string
}

// Column describes a column of a [Table].
type Column struct {
	Name  string
	Right bool                // align right, as for numbers
	Wide  bool                // shown by --output wide only
	Paint func(string) string // colors a cell, nil for none
}

// Add appends a row with one cell per column.
func (t *Table) Add(cells ...string) { t.Rows = append(t.Rows, cells) }

// Text formats t for a terminal. Empty cells appear as "-".
func (t *Table) Text(p *Printer) string {
	var shown []int

	for i, c := range t.Columns {
		if !c.Wide || p.Format == FormatWide {
			shown = append(shown, i)
		}
	}

	widths := make([]int, len(t.Columns))
	for _, i := range shown {
		widths[i] = utf8.RuneCountInString(t.Columns[i].Name)
		for _, row := range t.Rows {
			widths[i] = max(widths[i], utf8.RuneCountInString(Cell(row[i])))
		}
	}

	var s strings.Builder

	header := make([]string, len(t.Columns))
	for i, c := range t.Columns {
		header[i] = c.Name
	}

	for n, row := range append([][]string{header}, t.Rows...) {
		var line strings.Builder

		for _, i := range shown {
			c := t.Columns[i]
			text := Cell(row[i])
			padding := strings.Repeat(" ", widths[i]-utf8.RuneCountInString(text))

			if c.Paint != nil && n > 0 && p.color() {
				text = c.Paint(text)
			}

			if c.Right {
				text = padding + text
			} else {
				text += padding
			}

			line.WriteString(text + "  ")
		}

		s.WriteString(strings.TrimRight(line.String(), " ") + "\n")
	}

	return s.String()
}
