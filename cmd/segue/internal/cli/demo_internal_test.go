package cli

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/demo"
)

func TestDemoOutcomes(t *testing.T) {
	t.Parallel()

	ended := func(p admin.Phase, aborted bool) error {
		ro := admin.Rollout{Phase: p, Aborted: aborted}

		return errors.Join(&demo.PhaseError{Name: "undo", Rollout: ro}, errors.New("2 requests failed"))
	}

	for _, c := range []struct {
		err  error
		code int
	}{
		{errors.New("1 writes are there twice"), exitUnexpected},
		{demo.ErrNoPrograms, exitNotFound},
		{ended(admin.RolledBack, false), exitRolledBack},
		{ended(admin.RolledBack, true), exitAborted},
		{ended(admin.Failed, false), exitFailed},
		{&admin.ProblemError{Problem: admin.Problem{Status: 400}}, exitUnexpected},
	} {
		e, ok := errors.AsType[*exitError](judgeDemo(c.err))
		if !ok || e.code != c.code {
			t.Errorf("judgeDemo(%v) = %v, want code %d", c.err, e, c.code)
		}
	}
}

// On a terminal, progress is redrawn in place, and finished steps remain above it.
func TestDemoOnATerminal(t *testing.T) {
	t.Parallel()

	a, _, errs := testApp(nil)
	a.ErrTTY = true
	v := &demoView{a: a, began: noon(), screen: a.NewScreen()}

	v.show(demo.Progress{Step: "undo", Sent: 1200, Rollout: &admin.Rollout{
		Revision: 2, From: "1.0.1", To: "1.0.0", Share: admin.Share{At: 3, Total: 4},
	}})

	for _, want := range []string{"0.0s  undo ...  1,200 requests, 0 failed", "2  1.0.1 -> 1.0.0", "[####"} {
		if !strings.Contains(errs.String(), want) {
			t.Errorf("%q is not in\n%s", want, errs)
		}
	}

	lines := strings.Count(errs.String(), "\n")
	errs.Reset()
	v.note("moved")

	if want := v.erased(lines) + "  0.0s  moved\n"; errs.String() != want {
		t.Errorf("a note on a terminal: %q, want %q", errs, want)
	}
}

// erased returns the escape sequence that erases lines from the screen.
func (*demoView) erased(lines int) string { return fmt.Sprintf("\x1b[%dA\x1b[J", lines) }
