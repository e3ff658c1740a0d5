package phrase

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/segue-cluster/segue/admin"
)

const (
	maxRows  = 8 // entry points of one status in a short list
	maxNames = 5 // in the line for the others

	// The rise in the share of errors that is pointed out even if the gates have excused it.
	notableRise = 0.2
)

// Runs describes an entry point on one release.
func Runs(r admin.RouteStats) string {
	if r.Requests == 0 {
		return "-"
	}

	facts := []string{Plural(r.Requests, "request", "requests")}

	if r.Failed > 0 {
		facts = append(facts, Count(r.Failed)+" failed")
	}

	if r.Rejected > 0 {
		facts = append(facts, Count(r.Rejected)+" rejected")
	}

	if r.Unusual > 0 {
		facts = append(facts, Count(r.Unusual)+" unusual")
	}

	if r.P90MS > 0 {
		facts = append(facts, "p90 "+Millis(r.P90MS))
	}

	return strings.Join(facts, ", ")
}

// Alarming reports whether an entry point fails a gate, or is suspect.
func Alarming(s admin.EntryStatus) bool {
	return s != admin.EntryIntended && s != admin.EntryPassed && s != admin.EntryNotJudged
}

func errorShare(r admin.RouteStats) float64 {
	return float64(r.Failed+r.Rejected+r.Unusual) / float64(max(r.Requests, 1))
}

func looksWorse(e admin.EntryPoint) bool {
	return e.Status != admin.EntryIntended && errorShare(e.New) > errorShare(e.Old)+notableRise
}

// entryPoints returns the alarming entry points, then those that look worse, then the others with the busiest first.
func entryPoints(m *admin.Measurements) []admin.EntryPoint {
	list := slices.Clone(m.EntryPoints)

	group := func(e admin.EntryPoint) int {
		return slices.Index([]bool{looksWorse(e), e.Status == admin.EntryIntended, e.Status != admin.EntryNotJudged, true}, true)
	}

	alarming := count(list, func(e admin.EntryPoint) bool { return Alarming(e.Status) }) // the node has put them first
	slices.SortStableFunc(list[alarming:], func(a, b admin.EntryPoint) int {
		return cmp.Or(group(a)-group(b), cmp.Compare(b.New.Requests, a.New.Requests))
	})

	return list
}

// shortList keeps a few rows of each status, and names the rest. An entry point that was not judged has a row only for its errors.
func shortList(list []admin.EntryPoint) (rows []admin.EntryPoint, omitted []string) {
	var statuses []admin.EntryStatus

	shown, names := make(map[admin.EntryStatus]int), make(map[admin.EntryStatus][]string)

	for _, e := range list {
		if shown[e.Status] < maxRows && (e.Status != admin.EntryNotJudged || errorShare(e.New) > 0) {
			rows = append(rows, e)
			shown[e.Status]++

			continue
		}

		if names[e.Status] == nil {
			statuses = append(statuses, e.Status)
		}

		names[e.Status] = append(names[e.Status], e.Name)
	}

	for _, s := range statuses {
		rest, label := names[s], Code(string(s))
		if shown[s] > 0 {
			label = "more " + label
		}

		if len(rest) > maxNames {
			rest = append(rest[:maxNames], "...")
		}

		omitted = append(omitted, fmt.Sprintf("%d %s: %s", len(names[s]), label, strings.Join(rest, ", ")))
	}

	return rows, omitted
}

func count(list []admin.EntryPoint, matches func(admin.EntryPoint) bool) int {
	return len(list) - len(slices.DeleteFunc(slices.Clone(list), matches))
}
