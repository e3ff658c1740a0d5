package phrase_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

func TestVerdictOfPassingGates(t *testing.T) {
	t.Parallel()

	well, locked := admin.RouteStats{Requests: 79}, admin.RouteStats{Requests: 79, Rejected: 79}
	passed, idle := admin.EntryPoint{Status: admin.EntryPassed, Old: well, New: well}, admin.EntryPoint{Status: admin.EntryNotJudged}
	of := func(list ...admin.EntryPoint) *admin.Measurements {
		return &admin.Measurements{EntryPoints: list, Coverage: "some routes"}
	}

	for name, tt := range map[string]struct {
		m                *admin.Measurements
		result, headline string
	}{
		"most judged": {of(passed, passed, idle), phrase.Pass, "judged some routes"},
		"few judged":  {of(passed, idle, idle), phrase.Partial, "judged some routes"},
		"none judged": {of(idle), phrase.NoData, "judged some routes"},
		"suspect":     {of(admin.EntryPoint{Status: admin.EntrySuspect, Why: "a rejected 2"}, passed), phrase.Suspect, "a rejected 2"},
		"excused":     {of(admin.EntryPoint{Status: admin.EntryPassed, Old: well, New: locked}), phrase.Partial, "more errors"},
		"intended":    {of(admin.EntryPoint{Status: admin.EntryIntended, Old: well, New: locked}), phrase.Pass, "1 intended change"},
	} {
		v := phrase.VerdictOf(&admin.Rollout{
			Measurements: tt.m, Opinions: []admin.Opinion{{Gate: "errors", Verdict: "pass", Why: "errors: judged some routes; fine"}},
		}, false)
		if v.Result != tt.result || !strings.Contains(v.Headline, tt.headline) || strings.Count(fmt.Sprint(v), tt.headline) != 1 {
			t.Errorf("%s: %+v", name, v)
		}
	}
}

func TestVerdictOfARollback(t *testing.T) {
	t.Parallel()

	why := "cart.add broke: " + strings.Repeat("x", 600)
	failed := admin.Opinion{Gate: "errors", Verdict: "fail", Why: "errors: " + why[:500] + "..."}
	passed := admin.Opinion{Gate: "answers", Verdict: "pass", Why: "answers: fine"}

	for name, tt := range map[string]struct {
		message string
		gate    admin.Opinion
		result  string
	}{
		"clipped":        {"errors: " + why[:450] + "..." + phrase.AcceptHint(7), failed, phrase.Fail},
		"earlier counts": {"errors: cart.add broke twice", failed, phrase.Fail},
		"not seen":       {"errors: cart.add broke", passed, phrase.Fail},
		"another cause":  {"a hook broke", passed, ""},
	} {
		ro := admin.Rollout{
			Opinions: []admin.Opinion{tt.gate},
			Revision: 7, Phase: admin.RolledBack, Message: tt.message, Gates: []string{"errors"},
		}

		if tt.gate == failed {
			ro.Measurements = &admin.Measurements{EntryPoints: []admin.EntryPoint{{Status: admin.EntryFailed, Why: why}}}
		}

		if v := phrase.VerdictOf(&ro, false); v.Result != tt.result || strings.Count(fmt.Sprint(v), "broke") != 1 {
			t.Errorf("%s: %+v", name, v)
		}
	}
}
