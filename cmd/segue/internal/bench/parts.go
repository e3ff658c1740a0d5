package bench

import (
	"fmt"
	"slices"
	"strings"
)

// A Part is a group of measurements of [Handoff] that can run alone.
type Part string

// The parts that run by default. Carts are the benchmark's sample processes. An unpaced move runs at full speed
// instead of yielding to calls.
const (
	PartBaseline         Part = "baseline"          // the unpaced move of idle carts, which all others are compared with
	PartTransformed      Part = "transformed"       // the unpaced move of carts that are converted, while a client writes
	PartTransformedPause Part = "transformed-pause" // like PartTransformed, but paced, by rollout and by SIGTERM
	PartUnchanged        Part = "unchanged"         // the unpaced move of carts without conversion, while a client writes
)

// The parts that run only on request.
const (
	PartDurable Part = "durable" // like PartTransformedPause, with durability sync
	PartMirrors Part = "mirrors" // like PartTransformedPause, with mirrors
	PartWrites  Part = "writes"  // the cost of a small write to a small and to a large state
	PartBackup  Part = "backup"  // the backup before a rollout, compared with that rollout's move
)

// Parts returns all parts.
func Parts() []Part { return append(defaultParts(), PartDurable, PartMirrors, PartWrites, PartBackup) }

func defaultParts() []Part {
	return []Part{PartBaseline, PartTransformed, PartTransformedPause, PartUnchanged}
}

// selected reports whether any of the parts is to be measured.
func (c Config) selected(parts ...Part) bool {
	wanted := c.Only
	if len(wanted) == 0 {
		wanted = defaultParts()
	}

	return slices.ContainsFunc(parts, func(p Part) bool { return slices.Contains(wanted, p) })
}

// partProblems returns the problems of the selected parts.
func (c Config) partProblems() (errs []error) {
	for _, p := range c.Only {
		if !slices.Contains(Parts(), p) {
			errs = append(errs, fmt.Errorf("part %q: want one of %s", p, strings.Trim(fmt.Sprint(Parts()), "[]")))
		}
	}

	return errs
}
