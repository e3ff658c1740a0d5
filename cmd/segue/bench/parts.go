package bench

import (
	"fmt"
	"slices"
	"strings"
)

// A Part is a group of measurements of [Handoff] that can run alone.
type Part string

// The parts.
const (
	PartTransformed      Part = "transformed"       // idle small states that are converted, with a bake period
	PartTransformedPause Part = "transformed-pause" // their pauses in a paced rollout, with a client
	PartUnchanged        Part = "unchanged"         // idle small states that keep their version
	PartUnchangedPause   Part = "unchanged-pause"   // their pauses in a paced rollout, with a client
	PartLarge            Part = "large"             // large states
	PartLoad             Part = "load"              // moves under calls
	PartKills            Part = "kills"             // recovery from a killed target
	PartUpgrade          Part = "upgrade"           // Erlang's in-place code change
	PartScale            Part = "scale"             // [Config.Scale] processes against a tenth of them; runs only on request
)

// Parts returns all parts.
func Parts() []Part {
	return []Part{PartTransformed, PartTransformedPause, PartUnchanged, PartUnchangedPause, PartLarge, PartLoad, PartKills, PartUpgrade, PartScale}
}

// selected reports whether any of the parts is to be measured.
func (c Config) selected(parts ...Part) bool {
	return slices.ContainsFunc(parts, func(p Part) bool { return slices.Contains(c.Only, p) || len(c.Only) == 0 && p != PartScale })
}

// partProblems returns the problems of the selected parts.
func (c Config) partProblems() (errs []error) {
	for _, p := range c.Only {
		if !slices.Contains(Parts(), p) {
			errs = append(errs, fmt.Errorf("part %q: want one of %s", p, strings.Trim(fmt.Sprint(Parts()), "[]")))
		}
	}

	if slices.Contains(c.Only, PartUpgrade) && !slices.Contains(c.Peers, Erlang) {
		errs = append(errs, fmt.Errorf("part %s measures only Erlang: add %s to --peers", PartUpgrade, Erlang))
	}

	if most := min(MaxProcesses, MaxBytes/int64(max(c.Size, 1))); c.selected(PartScale) && (c.Scale < scaleFactor || int64(c.Scale) > most) {
		errs = append(errs, fmt.Errorf("scale of %d processes: want %d to %d", c.Scale, scaleFactor, most))
	}

	return errs
}
