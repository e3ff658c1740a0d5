package hooks

import (
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/shard/notes/notestest"
)

// table returns a cluster with a node of each release, whose first rollout from 1 to 2 has ended.
func table(phase ownership.Phase, releases ...string) *ownership.Table {
	t := notestest.NewTable()
	t.Rollouts = []ownership.Rollout{{Revision: 1, From: "1", To: "2", Phase: phase, Since: 10}}

	for i, release := range releases {
		id := segue.NodeID{byte(i)}
		t.Members[id] = ownership.Member{Node: id, Inc: segue.Incarnation(20 + i), Release: release, Hosting: true}
	}

	return t
}

// store writes the note of a hook of the first rollout.
func store(tb testing.TB, t *ownership.Table, hook admin.Hook, run notes.HookRun) {
	tb.Helper()

	if err := notes.Hooks.Of(1, hook).Set(tb.Context(), notestest.NewLog(t), run); err != nil {
		tb.Fatal(err)
	}
}

func TestNext(t *testing.T) {
	t.Parallel()

	const finalize, rollback, completed, rolledBack = admin.AfterFinalize, admin.AfterRollback, ownership.Completed, ownership.RolledBack

	for name, c := range map[string]struct {
		hook           admin.Hook
		phase, later   ownership.Phase
		releases       []string // the first is that of the deciding node
		portable, runs bool
	}{
		"finalize":                      {hook: finalize, phase: completed, releases: []string{"2"}, runs: true},
		"finalize beside an old node":   {hook: finalize, phase: completed, releases: []string{"2", "1"}},
		"finalize beside a newer node":  {hook: finalize, phase: completed, releases: []string{"2", "3"}, runs: true},
		"finalize in the bake":          {hook: finalize, phase: ownership.Baking, releases: []string{"2"}},
		"finalize after a rollback":     {hook: finalize, phase: rolledBack, releases: []string{"2"}},
		"finalize during the next":      {hook: finalize, phase: completed, later: ownership.Gating, releases: []string{"2"}},
		"finalize when the next failed": {hook: finalize, phase: completed, later: rolledBack, releases: []string{"2"}, runs: true},
		"rollback":                      {hook: rollback, phase: rolledBack, releases: []string{"2", "1"}, runs: true},
		"rollback after the next":       {hook: rollback, phase: rolledBack, later: rolledBack, releases: []string{"2", "1"}},
		"URL prefers its release":       {hook: rollback, phase: rolledBack, releases: []string{"1", "2"}, portable: true},
		"URL without its release":       {hook: rollback, phase: rolledBack, releases: []string{"1"}, portable: true, runs: true},
		"function without its release":  {hook: rollback, phase: rolledBack, releases: []string{"1"}},
	} {
		tab := table(c.phase, c.releases...)
		if c.later != 0 {
			tab.Rollouts = append(tab.Rollouts, ownership.Rollout{Revision: 2, From: "2", To: "3", Phase: c.later})
		}

		store(t, tab, c.hook, notes.HookRun{Release: "2", Portable: c.portable, State: admin.HookPending})

		offer := make(Offer)
		offer[c.hook] = Offered{Portable: true}

		if _, runs := next(tab, segue.NodeID{}, offer); runs != c.runs {
			t.Errorf("%s: runs = %v, want %v", name, runs, c.runs)
		}
	}
}

func TestUndoRevertsOnlyBeforeFinalize(t *testing.T) {
	t.Parallel()

	tab := table(ownership.Completed, "1", "2")
	undo := &ownership.RolloutStart{From: "2", To: "1", Undoes: 1}
	offer := Offer{admin.BeforeMove: {}, admin.AfterFinalize: {}, admin.AfterRollback: {}}

	if got := plan(tab, undo, offer); len(got) != 1 || got[0].hook != admin.AfterRollback || got[0].Release != "2" {
		t.Errorf("plan = %+v, want after_rollback of release 2", got)
	}

	store(t, tab, admin.AfterFinalize, notes.HookRun{Release: "2", State: admin.HookFailed, Started: 1})

	if got := plan(tab, undo, offer); len(got) > 0 {
		t.Errorf("plan after after_finalize = %+v, want nothing", got)
	}
}

// Records are stored in users' Raft logs, so this text must stay readable.
func TestRecordFormat1(t *testing.T) {
	t.Parallel()

	const golden = `{"format":1,"release":"2","previous":"1","undo":true,"target":"https://ci","portable":true,"state":"failed",` +
		`"attempts":5,"node":"n","inc":7,"started":1,"ended":2,"error":"e"}`

	tab := table(ownership.RolledBack)
	tab.Notes = []ownership.Note{{Revision: 1, Key: "after_rollback", Version: 4, Value: golden}}

	r, ok := readRecord(tab, 1, admin.AfterRollback)
	_, err := r.stored.Update(t.Context(), notestest.NewLog(tab), r.HookRun)

	if n := tab.Notes[0]; !ok || err != nil || n.Value != golden || n.Version != 5 {
		t.Errorf("record %+v is written as %+v, %v", r, n, err)
	}
}
