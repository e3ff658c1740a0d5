package dashboard_test

import (
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi/apitest"
)

func TestVerdictIsSaidOnce(t *testing.T) {
	t.Parallel()

	c := apitest.Example(time.Now())
	apitest.Regress(&c)

	page, _ := get(t, c, "/?rollout=2")
	text := words(t, page)

	for _, want := range []string{"a gate failed errors: route POST /login", "rejected 79 of 79", "segue rollout accept 2", "40 not judged"} {
		if strings.Count(text, want) != 1 || strings.Contains(page, "<img") {
			t.Errorf("want %q once, and no markup from a name:\n%s", want, text)
		}
	}
}

func TestOverdueRolloutSaysWhy(t *testing.T) {
	t.Parallel()

	for phase, want := range map[admin.Phase]string{admin.Gating: "gating waiting send traffic", admin.Baking: "extended by"} {
		c := apitest.Example(time.Now())
		ro := &c.Rollouts[0]
		ro.Phase, ro.Message, ro.Gates = phase, "send traffic", []string{"errors"}
		ro.Automatic, ro.StageMS, ro.BakeMS = true, 1000, 1000

		if page, _ := get(t, c, "/"); !strings.Contains(words(t, page), want) {
			t.Errorf("the page lacks %q:\n%s", want, words(t, page))
		}
	}
}
