package render

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

// MeasurementsText formats the routes and resources of a rollout, or returns "" if m is nil.
func (p *Printer) MeasurementsText(m *admin.Measurements) (text string) {
	if m == nil {
		return ""
	}

	if len(m.Routes) > 0 {
		t := Table{Columns: []Column{{Name: "ROUTE"}, {Name: "OLD"}, {Name: "NEW"}}}
		for _, r := range m.Routes {
			t.Add(r.Pattern, phrase.Route(r.Old), phrase.Route(r.New))
		}

		text += "\n" + t.Text(p)
	}

	if m.Resources != nil {
		text += "\n" + resourceTable(m.Resources).Text(p)
	}

	if len(m.NotJudged) > 0 {
		text += "\nToo few runs to judge: " + Cell(strings.Join(m.NotJudged, ", ")) + "\n"
	}

	return text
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
