package demo

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

// rollout returns a rollout that moved two processes.
func rollout(edit func(ro *admin.Rollout)) *admin.Rollout {
	ro := &admin.Rollout{Phase: admin.Completed}
	ro.Ledger = admin.Ledger{Moved: 2, PauseMS: admin.PauseMS{P50: 0.5, P99: 2, P999: 3, Max: 4}}
	edit(ro)

	return ro
}

func TestReportErr(t *testing.T) {
	t.Parallel()

	for _, c := range []struct {
		want string // "" for no error
		edit func(r *Report, ro *admin.Rollout)
	}{
		{"", func(*Report, *admin.Rollout) {}},
		{"3 requests failed", func(r *Report, _ *admin.Rollout) { r.Requests.Failed = 3 }},
		{"1 acknowledged writes were lost", func(r *Report, _ *admin.Rollout) { r.Writes.Lost = 1 }},
		{"1 writes were duplicated", func(r *Report, _ *admin.Rollout) { r.Writes.Duplicated = 1 }},
		{"1 timers did not fire", func(r *Report, _ *admin.Rollout) { r.Timers.Lost = 1 }},
		{"1 timers fired twice", func(r *Report, _ *admin.Rollout) { r.Timers.Duplicated = 1 }},
		{"1 messages did not arrive", func(r *Report, _ *admin.Rollout) { r.Messages.Lost = 1 }},
		{"1 messages arrived twice", func(r *Report, _ *admin.Rollout) { r.Messages.Duplicated = 1 }},
		{"1 watchers did not see the last change", func(r *Report, _ *admin.Rollout) { r.Watchers.Missed = 1 }},
		{"1 stale states were shown after newer ones", func(r *Report, _ *admin.Rollout) { r.Watchers.Back = 1 }},
		{"undo is rolled_back", func(_ *Report, ro *admin.Rollout) { ro.Phase = admin.RolledBack }},
		{"1 of 2 processes moved", func(_ *Report, ro *admin.Rollout) { ro.Ledger.Moved = 1 }},
		{"1 quarantined", func(_ *Report, ro *admin.Rollout) { ro.Ledger.Quarantined = 1 }},
		{"1 shards held", func(_ *Report, ro *admin.Rollout) { ro.Ledger.Held = []admin.Held{{}} }},
		{"1 lost", func(_ *Report, ro *admin.Rollout) { ro.Ledger.Lost = 1 }},
	} {
		r := newReport(Config{To: "1.0.1", Processes: 2}, 1)
		r.add("rollout", time.Second, rollout(func(*admin.Rollout) {}))
		r.add("undo", time.Second, rollout(func(ro *admin.Rollout) { c.edit(&r, ro) }))

		err := r.Err()

		switch {
		case c.want == "" && err != nil:
			t.Errorf("a good report: %v, want nil", err)
		case c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)):
			t.Errorf("Err() = %v, want %q", err, c.want)
		}
	}
}

// Programs parse the report, so its fields must be stable.
func TestReportInJSON(t *testing.T) {
	t.Parallel()

	r := newReport(Config{To: "1.0.1", Processes: 2}, 2)
	r.Nodes, r.Bytes = Nodes{Old: 3, New: 3}, 2048
	r.add("rollout", 1500*time.Millisecond, rollout(func(*admin.Rollout) {}))
	r.add("undo", time.Second, rollout(func(ro *admin.Rollout) { ro.Ledger.PauseMS.P99 = 1 }))

	b, err := json.Marshal(r)
	if err != nil {
		t.Fatal(err)
	}

	want := `{"segue":"` + segue.Version + `","from":"1.0.0","to":"1.0.1","nodes":{"old":3,"new":3},` +
		`"processes":2,"bytes":2048,` +
		`"phases":[{"name":"rollout","result":"completed","seconds":1.5,"moved":2,"quarantined":0,"held":0,"lost":0},` +
		`{"name":"undo","result":"completed","seconds":1,"moved":2,"quarantined":0,"held":0,"lost":0}],` +
		`"requests":{"sent":0,"failed":0,"retried":0,"p50_ms":0,"p99_ms":0,"max_ms":0},` +
		`"writes":{"acknowledged":0,"lost":0,"duplicated":0},` +
		`"timers":{"set":0,"fired":0,"lost":0,"duplicated":0},` +
		`"messages":{"sent":0,"arrived":0,"lost":0,"duplicated":0},` +
		`"watchers":{"clients":0,"changes":0,"missed":0,"back":0},` +
		`"pause_ms":{"p50":0.5,"p99":2,"p999":3,"max":4},"client_gap_ms":{"p50":0,"p99":0,"max":0},` +
		`"machine":{"cpus":2,"hiccup_max_ms":0}}`
	if diff := cmp.Diff(want, string(b)); diff != "" {
		t.Errorf("report (-want +got):\n%s", diff)
	}
}
