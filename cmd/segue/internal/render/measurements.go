package render

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

// MeasurementsText formats the entry points and resources of a rollout, as tables that each follow an empty line.
func (p *Printer) MeasurementsText(ro *admin.Rollout) (text string) {
	v := phrase.VerdictOf(ro, p.Format == FormatWide)
	if len(v.Entries)+len(v.Omitted) > 0 {
		text = "\n" + p.entryTable(v.Entries)
	}

	for _, line := range v.Omitted {
		text += Cell(line) + " (-o wide)\n"
	}

	if m := ro.Measurements; m != nil && m.Resources != nil {
		text += "\n" + resourceTable(m.Resources).Text(p)
	}

	return text
}

// entryTable formats entry points, each with its finding on a line below.
func (p *Printer) entryTable(list []admin.EntryPoint) string {
	if len(list) == 0 {
		return ""
	}

	t := Table{Columns: []Column{{Name: "STATUS", Paint: PaintWord}, {Name: "ENTRY POINT"}, {Name: "OLD"}, {Name: "NEW"}}}

	for _, e := range list {
		status := phrase.Code(string(e.Status))
		if phrase.Alarming(e.Status) {
			status = strings.ToUpper(status) // stands out without colors too
		}

		t.Add(status, e.Name, phrase.Runs(e.Old), phrase.Runs(e.New))
	}

	lines := strings.SplitAfter(t.Text(p), "\n")

	for i, e := range list {
		if e.Why != "" {
			lines[i+1] += "  " + Cell(e.Why) + "\n"
		}
	}

	return strings.Join(lines, "")
}

func resourceTable(r *admin.ResourceComparison) *Table {
	t := &Table{Columns: []Column{{Name: "RESOURCES"}}}
	for _, name := range []string{"NODES", "LIVE HEAP", "GOROUTINES", "OPEN FILES", "CPU CORES", "CALLS/S", "TIMERS/S"} {
		t.Columns = append(t.Columns, Column{Name: name, Right: true})
	}

	add := func(name string, u admin.ResourceUsage) {
		files := "-"
		if u.FileDescriptors != nil {
			files = phrase.Count(*u.FileDescriptors)
		}

		t.Add(name, strconv.Itoa(u.Nodes), Bytes(u.HeapBytes), phrase.Count(u.Goroutines), files,
			fmt.Sprintf("%.2f", u.CPUCores), fmt.Sprintf("%.0f", u.CallsPerSecond), fmt.Sprintf("%.0f", u.TimersPerSecond))
	}

	add("old, at start", r.Before)
	add("old", r.Old)
	add("new", r.New)

	return t
}
