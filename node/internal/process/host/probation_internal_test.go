package host

import (
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
	"github.com/segue-cluster/segue/node/internal/core/crashlog"
)

func TestProbationWireFormat(t *testing.T) {
	t.Parallel()

	wiretest.Message(t, "probation", &probation{Crashes: 2, Tried: true, Alone: true, Release: "1.0.0"})
	wiretest.Message(t, "probation-marked", &probation{Crashes: 1, Tried: true, Release: "1.0.0", Mark: &AttemptMark{Node: "a", Serial: 7}})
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

func TestCanceledAttemptIsScheduledAgain(t *testing.T) {
	t.Parallel()

	scheduled := 0
	h := &Host{residents: make([]residentSet, 1)}
	h.SuspectActivation = func(segue.Address, uint32) { scheduled++ }

	p := &process{}
	p.setProbation(probation{Crashes: 1, Tried: true}.after(false, crashlog.MaxCrashes))

	res, ok := h.mayActivate(&resident{p: p}, &handoff.Effect{Request: &handoff.Request{Body: handoff.Body{Name: ActivateMessage}}})
	if ok || res.Refusal == segue.ErrRetry.Code() || scheduled != 1 {
		t.Errorf("runs %v, refusal %q, %d new attempts; want a final refusal and one new attempt", ok, res.Refusal, scheduled)
	}
}
