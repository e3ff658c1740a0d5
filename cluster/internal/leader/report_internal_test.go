package leader

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// The leader logs each change of a rollout once, and a new leader logs the state of the active rollout.
func TestRolloutsAreReported(t *testing.T) {
	t.Parallel()

	var log bytes.Buffer

	plain := slog.NewTextHandler(&log, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}

		return a
	}})
	leader := func() *work { return &work{Subsystem: &Subsystem{cfg: &local.Config{Logger: slog.New(plain)}}} }

	table := ownership.New()
	w := leader()
	look := func(change func(ro *ownership.Rollout)) {
		change(&table.Rollouts[len(table.Rollouts)-1])
		w.report(table)
		w.report(table)
	}

	w.report(table)

	table.Rollouts = []ownership.Rollout{{
		Revision: 1, From: "1.0.0", To: "1.0.1", Stages: []uint8{5, 100}, Phase: ownership.Progressing, Actor: "alice", Reason: "ticket 7",
	}}

	look(func(*ownership.Rollout) {})
	look(func(ro *ownership.Rollout) { ro.Phase, ro.Message = ownership.Paused, "paused by bob: looks odd" })

	w = leader()

	look(func(*ownership.Rollout) {})
	look(func(ro *ownership.Rollout) {
		ro.Phase = ownership.Progressing
		ro.Stage = 1
		ro.Message = ""
	})
	look(func(ro *ownership.Rollout) { ro.Phase = ownership.Completed })

	w = leader()

	look(func(*ownership.Rollout) {})

	const about = ` revision=1 from=1.0.0 to=1.0.1 phase=`

	want := `level=INFO msg="rollout started"` + about + `progressing percent=5 started_by=alice because="ticket 7"
level=WARN msg="rollout needs an operator"` + about + `paused percent=5 started_by=alice because="paused by bob: looks odd"
level=WARN msg="rollout needs an operator"` + about + `paused percent=5 started_by=alice because="paused by bob: looks odd"
level=INFO msg="rollout progressed"` + about + `progressing percent=100 started_by=alice because="ticket 7"
level=INFO msg="rollout ended"` + about + `completed percent=100 started_by=alice because="ticket 7"
`
	if diff := cmp.Diff(want, log.String()); diff != "" {
		t.Errorf("log (-want +got):\n%s", diff)
	}
}
