package dashboard

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/dashboard/stats"
)

// A schemaRow shows the schema version that each release has for a kind's state or for one of its messages.
type schemaRow struct {
	Name      string
	Versions  []string // by release
	Differs   bool
	Processes uint64 // number of processes of the kind; 0 in the row of a message
}

type kindsPage struct {
	frame

	Columns []admin.ReleaseVersions
	Kinds   []schemaRow
}

type kindPage struct {
	frame

	Name        string
	Columns     []admin.ReleaseVersions
	State       schemaRow
	Messages    []schemaRow
	Counts      []stats.Count
	Omitted     int // nodes that are not listed
	Quarantined quarantined
}

func (s *site) kindsPage(ctx context.Context, f frame) kindsPage {
	p := kindsPage{frame: f}
	p.Title, p.Section = "Kinds", "kinds"
	p.Columns, _ = s.versions.get(ctx)
	counts, _ := s.census.get(ctx)

	for _, row := range schemas(p.Columns, counts) {
		if !strings.Contains(row.Name, ".") {
			p.Kinds = append(p.Kinds, row)
		}
	}

	return p
}

func (s *site) kindPage(ctx context.Context, f frame, name string) (kindPage, bool) {
	p := kindPage{
		frame:       f,
		Name:        name,
		Quarantined: s.quarantined(func(p admin.Process) bool { return strings.HasPrefix(p.Process, name+"/") }),
	}
	p.Title, p.Section = name, "kinds"
	p.Columns, _ = s.versions.get(ctx)
	counts, _ := s.census.get(ctx)

	for _, row := range schemas(p.Columns, counts) {
		switch kind, message, _ := strings.Cut(row.Name, "."); {
		case kind != name:
		case message == "":
			p.State = row
		default:
			row.Name = message
			p.Messages = append(p.Messages, row)
		}
	}

	p.Counts = filter(counts, func(c stats.Count) bool { return c.Kind == name })
	p.Omitted = max(len(p.Counts)-maxMembers, 0)
	p.Counts = p.Counts[:len(p.Counts)-p.Omitted]

	return p, p.State.Name != ""
}

// schemas returns a row for each schema of any release, by name.
func schemas(releases []admin.ReleaseVersions, counts []stats.Count) []schemaRow {
	versions, processes := map[string]uint32{}, map[string]uint64{}

	for _, r := range releases {
		maps.Copy(versions, r.Versions)
	}

	for _, c := range counts {
		processes[c.Kind] += c.Processes
	}

	var rows []schemaRow

	for _, name := range slices.Sorted(maps.Keys(versions)) {
		row := schemaRow{Name: name, Processes: processes[name]}

		for _, r := range releases {
			text := "unknown" // no node of the release responds

			if len(r.Versions) > 0 {
				v, ok := r.Versions[name]
				text = "absent"
				if ok {
					text = fmt.Sprint("v", v)
				}

				row.Differs = row.Differs || v != versions[name]
			}

			row.Versions = append(row.Versions, text)
		}

		rows = append(rows, row)
	}

	return rows
}
