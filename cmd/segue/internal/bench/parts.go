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
	PartUnchangedPause   Part = "unchanged-pause"   // like PartUnchanged, but paced
	PartLarge            Part = "large"             // large states
	PartLoad             Part = "load"              // moves under heavy load
	PartKills            Part = "kills"             // recovery from a killed target
	PartUpgrade          Part = "upgrade"           // Erlang's in-place code change
)

// The parts that run only on request. The first five repeat [PartTransformedPause] with carts that use one more
// feature: timers, a seguemap, the embedded store, PostgreSQL or mirrors.
const (
	PartTimers   Part = "timers"
	PartMaps     Part = "maps"
	PartDurable  Part = "durable"
	PartPostgres Part = "postgres" // needs [Config.Postgres]
	PartMirrors  Part = "mirrors"
	PartWrites   Part = "writes" // the cost of a small write to a small and to a large state
	PartOutage   Part = "outage" // the outage after an owner is killed
	PartScale    Part = "scale"  // a move of [Config.Scale] processes, compared with a tenth as many
	partBackup   Part = "backup" // the backup before a rollout, compared with that rollout's move
)

// Parts returns all parts.
func Parts() []Part {
	return append(defaultParts(),
		PartTimers, PartMaps, PartDurable, PartPostgres, PartMirrors, PartWrites, PartOutage, PartScale, partBackup)
}

func defaultParts() []Part {
	return []Part{
		PartBaseline, PartTransformed, PartTransformedPause, PartUnchanged, PartUnchangedPause, PartLarge, PartLoad, PartKills, PartUpgrade,
	}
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

	if slices.Contains(c.Only, PartUpgrade) && !slices.Contains(c.Peers, Erlang) {
		errs = append(errs, fmt.Errorf("part %s measures only Erlang: add %s to --peers", PartUpgrade, Erlang))
	}

	if c.selected(PartPostgres) && c.Postgres == "" {
		errs = append(errs, fmt.Errorf("part %s needs a database: add --postgres", PartPostgres))
	}

	most := min(MaxProcesses, MaxBytes/int64(max(c.Size, 1)))
	if c.selected(PartScale) && (c.Scale < scaleFactor || int64(c.Scale) > most) {
		errs = append(errs, fmt.Errorf("scale of %d processes: want %d to %d", c.Scale, scaleFactor, most))
	}

	return errs
}
