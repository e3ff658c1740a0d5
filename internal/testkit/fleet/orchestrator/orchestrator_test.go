package orchestrator_test

import (
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/testkit/fleet/orchestrator"
)

// status reads a pod's name: "old" or "new", then "?" if it is unready and "!" if it is terminating.
func status(pod string) orchestrator.Status {
	return orchestrator.Status{
		Updated: strings.HasPrefix(pod, "new"), Ready: !strings.Contains(pod, "?"), Terminating: strings.Contains(pod, "!"),
	}
}

func TestReconcile(t *testing.T) {
	for _, tc := range []struct {
		surge, unavailable int
		pods, terminate    string
		create             int
	}{
		{1, 0, "", "", 3},
		{1, 0, "old1 old2 old3", "", 1},
		{3, 0, "old1 old2 old3", "", 3},
		{1, 0, "old1 old2 old3 new?", "", 0},
		{1, 0, "old1 old2 old3 new", "old1", 1},
		{1, 0, "old1! old2 old3 new new?", "", 0},
		{1, 0, "old1! old2! old3 new new", "", 1},
		{3, 0, "old1 old2 old3 new new new", "old1 old2 old3", 0},
		{1, 0, "old1 old2? old3 new?", "", 0},
		{1, 0, "old1 old2? old3 new", "old2?", 1},
		{1, 0, "old1 old2 old3 old4?", "old4?", 1}, // a stuck update is superseded
		{0, 1, "old1 old2 old3", "old1", 1},
		{1, 0, "new new new new", "", 0},
	} {
		d := orchestrator.Deployment{Replicas: 3, MaxSurge: tc.surge, MaxUnavailable: tc.unavailable}

		got := orchestrator.Reconcile(d, strings.Fields(tc.pods), status)
		if got.Create != tc.create || strings.Join(got.Terminate, " ") != tc.terminate {
			t.Errorf("%+v with %q: got %+v, want to terminate %q and create %d", d, tc.pods, got, tc.terminate, tc.create)
		}
	}
}

func TestNextInPlaceAndPending(t *testing.T) {
	for _, tc := range []struct{ pods, next, pending string }{
		{"old1 old2", "old1", "old1"},
		{"old1 old2?", "old2?", "old2?"},
		{"old1! old2?", "", "old1!"},
		{"old1 new?", "", "new?"},
		{"new old2", "old2", "old2"},
		{"new new", "", ""},
	} {
		next, ok := orchestrator.NextInPlace(strings.Fields(tc.pods), status)
		if next != tc.next || ok != (tc.next != "") {
			t.Errorf("NextInPlace(%q) = %q, %t, want %q", tc.pods, next, ok, tc.next)
		}

		pending, ok := orchestrator.Pending(strings.Fields(tc.pods), status)
		if pending != tc.pending || ok != (tc.pending != "") {
			t.Errorf("Pending(%q) = %q, %t, want %q", tc.pods, pending, ok, tc.pending)
		}
	}
}
