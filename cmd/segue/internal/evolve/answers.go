package evolve

import (
	"fmt"
	"slices"
	"strings"
)

// Answers hold the user's decisions on whether a field that was removed from a type was renamed or dropped. A
// field is named by its path, such as page.Stats.Visits, or by a suffix of the path, such as Visits.
type Answers struct {
	Renames []string // FIELD=NEW
	Drops   []string // FIELD
	// Ask asks a question that has the answers yes and no. It is nil without a terminal.
	Ask func(question string) (bool, error)

	used []string
}

// An UnansweredError means that a field may have been renamed, and no flag says whether it was.
type UnansweredError struct{ Field, Candidate string }

// Error implements error.
func (e *UnansweredError) Error() string {
	return fmt.Sprintf("%s may have been renamed to %s: pass --rename %[1]s=%[2]s to keep its data, or --drop %[1]s", e.Field, e.Candidate)
}

func refersTo(given, field string) bool { return strings.HasSuffix("."+field, "."+given) }

// renamed returns the new name that a --rename flag gives a field, or "".
func (a *Answers) renamed(field string) string {
	for _, r := range a.Renames {
		if given, name, _ := strings.Cut(r, "="); refersTo(given, field) {
			a.used = append(a.used, r)

			return name
		}
	}

	return ""
}

// choose returns the candidate to which a field was renamed, or "" if it was dropped.
func (a *Answers) choose(field string, candidates []string) (string, error) {
	if i := slices.IndexFunc(a.Drops, func(given string) bool { return refersTo(given, field) }); i >= 0 {
		a.used = append(a.used, a.Drops[i])

		return "", nil
	}

	for _, name := range candidates {
		if a.Ask == nil {
			return "", &UnansweredError{Field: field, Candidate: name}
		}

		if yes, err := a.Ask(fmt.Sprintf("Was %s renamed to %s?", field, name)); yes || err != nil {
			return name, err
		}
	}

	return "", nil
}

// unused reports a flag that applied to no field, because a misspelled rename would drop data.
func (a *Answers) unused() error {
	for _, given := range slices.Concat(a.Renames, a.Drops) {
		if !slices.Contains(a.used, given) {
			return fmt.Errorf("%q names no removed field, or one that another flag names", given)
		}
	}

	return nil
}
