package gates

import (
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
)

func TestCandidates(t *testing.T) {
	t.Parallel()

	leader, got := segue.NodeID{1}, ""

	for _, m := range candidates([]member{
		{Name: "keeper"},
		{Name: "suspended", Hosting: true, Suspended: true},
		{Name: "host", Hosting: true},
		{Name: "leader", Hosting: true, Node: leader},
	}, leader) {
		got += " " + m.Name
	}

	if want := " host leader keeper leader"; got != want {
		t.Errorf("candidates = %q, want %q", got, want)
	}
}

func TestSeniorityOnTheWire(t *testing.T) {
	t.Parallel()

	wiretest.Message(t, "verdict_seniority", &VerdictResponse{Seniority: true, Totals: totals{ElapsedMS: 5, ObservedMS: 3}})
}
