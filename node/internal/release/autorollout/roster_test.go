package autorollout_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/release/autorollout"
)

func (w *world) change(id segue.NodeID, f func(*ownership.Member)) *world {
	m := w.Table.Members[id]
	f(&m)
	w.Table.Members[id] = m

	return w
}

func (w *world) named(name string) *world {
	return w.change(w.Self, func(m *ownership.Member) { m.Name = name })
}

// enroll writes the roster as the deciding node does once it is ready.
func (w *world) enroll() *world {
	value, err := json.Marshal(autorollout.Roster(w.Table, w.Self, true))
	if err != nil {
		panic(err)
	}

	return w.note("roster", string(value))
}

func TestRestartOrDeployment(t *testing.T) {
	t.Parallel()

	var (
		first     = segue.NodeID{1}
		old       = func() *world { return newWorld(1).named("old").enroll() }
		crash     = func(w *world) { w.change(first, func(m *ownership.Member) { m.Fenced = true }) }
		stop      = func(w *world) { w.change(first, func(m *ownership.Member) { m.Draining = true }).enroll() }
		undo      = func(w *world) { w.Table.Rollouts[0].Undoes = 1 }
		inherited = func() *world { return old().join("2").named("fix").own() }
		fixed     = func() *world { return inherited().start("2").end(ownership.Completed, "") }
	)

	for name, c := range map[string]struct {
		world *world
		want  string
	}{
		"restart on its directory":      {old().replace("1", "2").join("1").named("old"), "ready"},
		"restart after the cleanup":     {old().replace("1", "2").finalize().join("1").named("old"), "rejected"},
		"the fix inherited the shards":  {inherited().with(crash).join("1").named("other"), "ready"},
		"stopped and deployed again":    {fixed().with(stop).join("1").named("old"), "start"},
		"undone release restarts":       {fixed().with(undo).with(crash).join("1").named("old"), "rejected"},
		"undone release deployed again": {fixed().with(undo).with(crash).join("1").named("other"), "start"},
		"restart before it was ready":   {old().join("2").named("fix").join("2").named("fix"), "start"},
	} {
		if got := c.world.decision(); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestRosterIsBoundedAndStable(t *testing.T) {
	t.Parallel()

	w := newWorld(1)
	for i := range 100 {
		w.join(fmt.Sprint(i / 10)).named(fmt.Sprintf("%0*d", segue.MaxNodeNameLen, i)).enroll()
	}

	if n := len(w.Table.Notes[0].Value); n > ownership.MaxNoteLen {
		t.Errorf("the note has %d bytes", n)
	}

	stored := autorollout.Roster(w.Table, w.Self, false)
	for id := range w.Table.Members {
		if !slices.Equal(autorollout.Roster(w.Table, id, true), stored) {
			t.Errorf("node %v would write the roster again", id)
		}
	}
}
