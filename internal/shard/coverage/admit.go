package coverage

import "slices"

// Log holds the facts about a shard that come from the Raft log.
type Log struct {
	Quarantined []string // its processes that have a copy and an owner of their own
	Recovered   bool     // its last session ended with the death of the source
	Empty       bool     // the source of that session is known to have had no processes
	Awaited     bool     // the last holder of whatever the copy lacks may return
}

// Found describes the processes that a new owner has found in a copy.
type Found struct {
	Keys Census
	// Present lists those of the processes in [Coverage].Lacks that were found nevertheless, outside Keys.
	Present []string
}

// An Outcome says what may happen to a shard.
type Outcome uint8

// The outcomes.
const (
	Wait  Outcome = iota // it stays closed, because a better copy may return
	Serve                // nothing is missing
	Lose                 // the processes that were found may serve, and the loss must be recorded
)

// A Verdict is the result of [Admit]. The zero Verdict opens nothing.
type Verdict struct {
	Outcome  Outcome
	Missing  []string // processes that must refuse calls, sorted
	Unlisted Cause    // if set, every absent process must refuse calls too
	Lost     []string // further names and descriptions to record
}

// Admit decides whether a copy of a shard may serve.
func Admit(log Log, c *Coverage, found Found) Verdict {
	v := Verdict{Unlisted: c.Unlisted, Lost: c.Lost}

	switch {
	case v.Unlisted != "":
	case c.Unrostered && !log.Empty:
		v.Unlisted = NotReceived
	case !found.Keys.covers(c.Keys):
		v.Unlisted = Miscounted
	}

	v.Missing = without(c.Lacks, found.Present)
	if log.Recovered {
		v.Missing = append(v.Missing, c.Rejected...)
	}

	if c.Process != "" && v.Unlisted != "" { // only one process can be missing
		v.Missing, v.Unlisted = []string{c.Process}, ""
	}

	slices.Sort(v.Missing)
	v.Missing = without(slices.Compact(v.Missing), log.Quarantined)

	switch incomplete := v.Unlisted != "" || len(v.Missing) > 0; {
	case incomplete && log.Awaited:
		return Verdict{Outcome: Wait}
	case incomplete, len(v.Lost) > 0:
		v.Outcome = Lose
	default:
		v.Outcome = Serve
	}

	return v
}

// Names returns the names for the loss record. Descriptions, which are in parentheses, sort first, so they remain
// when a long list is cut.
func (v *Verdict) Names() []string {
	names := slices.Concat(v.Missing, v.Lost)
	if v.Unlisted != "" {
		names = append(names, string(v.Unlisted))
	}

	slices.Sort(names)

	return slices.Compact(names)
}

func without(names, others []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(others, name) })
}
