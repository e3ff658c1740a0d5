package handoff

import (
	"errors"
	"testing"
)

// The verdicts after some checks of the oldest of many frames.
func TestLateMirrorIsDroppedOnlyAtFault(t *testing.T) {
	t.Parallel()

	errBlamed := errors.New("blamed")
	limits := confirmLimits{late: confirmChecks, patience: 150}

	for name, c := range map[string]struct {
		blamed   error
		pings    bool // the mirror acknowledges all bytes
		confirms bool // it confirms one frame for each check
		want     error
		checks   int
	}{
		"blamed":                 {blamed: errBlamed, want: errBlamed, checks: confirmChecks},
		"withheld":               {pings: true, want: errWithheld, checks: confirmChecks},
		"unexplained":            {want: errLate, checks: confirmChecks + limits.patience},
		"a backlog that shrinks": {blamed: errBlamed, pings: true, confirms: true, checks: 200},
	} {
		var (
			w    confirmWatch
			drop error
		)

		for frame := range uint64(300) {
			w.owed = append(w.owed, pendingConfirm{frame: frame + 1})
		}

		for seen := (receipt{written: 1}); drop == nil && w.checks < 200; {
			if c.pings {
				seen.acknowledged, seen.pings = seen.written, seen.pings+1
			}

			if c.confirms {
				w.owed = w.owed[1:]
			}

			w.blamed = c.blamed
			drop = w.decide(300, seen, limits).drop
		}

		if !errors.Is(drop, c.want) || w.checks != c.checks {
			t.Errorf("%s: dropped for %v after %d checks, want %v after %d", name, drop, w.checks, c.want, c.checks)
		}
	}
}
