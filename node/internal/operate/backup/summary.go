package backup

import (
	"maps"
	"slices"
	"strings"

	"github.com/segue-cluster/segue/admin"
)

// Limits of a [Summary], besides [MaxListed].
const (
	changesShown   = 10      // of one process
	maxChangeBytes = 2 << 20 // of all changes
	maxFields      = 2000
)

// A Summary collects the differences of a comparison. The zero value is empty.
type Summary struct {
	diff   admin.Diff
	fields map[string]admin.FieldDiff
	bytes  int
}

// Add counts a process.
func (s *Summary) Add(d *Difference) {
	switch d.Change {
	case admin.ChangeState:
		s.diff.Changed++
	case admin.ChangeCreated:
		s.diff.Created++
	case admin.ChangeEnded:
		s.diff.Ended++
	case admin.ChangeUnknown:
		s.diff.Unknown++
	default:
		s.diff.Unchanged++

		return
	}

	s.addFields(d)

	if len(s.diff.Processes) == MaxListed {
		return
	}

	p := admin.ProcessDiff{Process: d.Process.String(), Change: d.Change, Reason: d.Reason, ChangeCount: d.Total}

	for _, c := range d.Changes[:min(len(d.Changes), changesShown)] {
		if s.bytes < maxChangeBytes {
			s.bytes += len(c.Path) + len(c.Before) + len(c.After)
			p.Changes = append(p.Changes, admin.StateChange(c))
		}
	}

	s.diff.Processes = append(s.diff.Processes, p)
}

func (s *Summary) addFields(d *Difference) {
	if s.fields == nil {
		s.fields = map[string]admin.FieldDiff{}
	}

	for _, c := range d.Fields {
		name := fieldName(d.Process.Kind, &c)

		f, known := s.fields[name]
		if !known && len(s.fields) == maxFields {
			continue
		}

		if process := d.Process.String(); !known || process < f.Example { // the example does not depend on the order
			f = admin.FieldDiff{Field: name, Processes: f.Processes, Example: process, Before: c.Before, After: c.After}
		}

		f.Processes++
		s.fields[name] = f
	}
}

// Result returns the summary, without its backup.
func (s *Summary) Result() admin.Diff {
	d := s.diff
	d.Fields = slices.AppendSeq([]admin.FieldDiff{}, maps.Values(s.fields))
	d.Processes = append([]admin.ProcessDiff{}, d.Processes...)

	slices.SortFunc(d.Fields, func(a, b admin.FieldDiff) int { return strings.Compare(a.Field, b.Field) })
	slices.SortFunc(d.Processes, func(a, b admin.ProcessDiff) int { return strings.Compare(a.Process, b.Process) })

	return d
}
