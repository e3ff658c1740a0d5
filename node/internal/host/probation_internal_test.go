package host

import (
	"testing"

	"github.com/segue-cluster/segue/internal/wire/wiretest"
)

func TestProbationWireFormat(t *testing.T) {
	t.Parallel()

	wiretest.Message(t, "probation", &probation{Crashes: 2, Tried: true, Alone: true, Release: "1.0.0"})
	wiretest.Message(t, "probation-step", &ProbationStep{Alone: true})
}

func TestOnlyALoneAttemptDisablesAnActivation(t *testing.T) {
	t.Parallel()

	const limit = 3

	for name, tc := range map[string]struct {
		before probation
		died   bool
		want   probation
	}{
		"first crash":     {probation{}, true, probation{Crashes: 1}},
		"not tried yet":   {probation{Crashes: 2}, true, probation{Crashes: 2}},
		"moved":           {probation{Crashes: 2, Tried: true, Alone: true}, false, probation{Crashes: 2}},
		"below the limit": {probation{Crashes: 1, Tried: true, Alone: true}, true, probation{Crashes: 2}},
		"with others":     {probation{Crashes: 2, Tried: true}, true, probation{Crashes: 3}},
		"alone":           {probation{Crashes: 2, Tried: true, Alone: true}, true, probation{Crashes: 3, Disabled: true}},
		"disabled":        {probation{Crashes: 3, Disabled: true}, true, probation{Crashes: 3, Disabled: true}},
	} {
		if got := tc.before.after(tc.died, limit); got != tc.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tc.want)
		}
	}
}
