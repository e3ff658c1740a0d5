package succession_test

import (
	"context"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/succession"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/shard/notes/notestest"
)

func (w *world) toggleReplaceable(node segue.NodeID) {
	n := notes.Replaceable.Of(w.inc(node)).Read(w.table)
	if _, err := n.Update(context.Background(), notestest.NewLog(w.table), !n.Value); err != nil {
		w.violation = err.Error()
	}
}

func TestFencesEarly(t *testing.T) {
	t.Parallel()

	const shared = ownership.StorageShared

	for name, c := range map[string]struct {
		role   string
		change func(*world)
		want   bool
	}{
		"replaceable":            {want: true},
		"in a handoff":           {role: "target", want: true},
		"mirrored":               {role: "mirror"},
		"its mirror is away too": {role: "mirror", want: true, change: func(w *world) { w.apply(ownership.Suspend{Node: partner, Inc: w.inc(partner)}) }},
		"withdrawn":              {change: func(w *world) { w.toggleReplaceable(owner) }},
		"resumed":                {change: func(w *world) { w.apply(ownership.Resume{Node: owner, Inc: w.first}) }},
		"the peer drains":        {change: func(w *world) { w.apply(ownership.Drain{Node: spare, Inc: w.inc(spare), On: true}) }},
		"the peer has no store":  {change: func(w *world) { w.join(spare, ownership.StorageNone) }},
		"the peer's store fails": {change: func(w *world) {
			w.table = w.table.WithProfiles(map[segue.NodeID]ownership.Profile{spare: {StorageFault: "down"}})
		}},
		"the peer has another release": {change: func(w *world) {
			m := w.table.Members[spare]
			m.Release = "2"
			w.table.Members[spare] = m
		}},
		"it mirrors a volatile owner": {change: func(w *world) {
			w.table.Shards = append(w.table.Shards, ownership.Shard{
				Owner: partner, OwnerInc: w.inc(partner), Mirror: ownership.Mirror{Node: owner, Inc: w.first, Session: 2},
			})
		}},
	} {
		w := newWorld(setup{storage: shared, spareStorage: shared, role: c.role})
		w.toggleReplaceable(owner)
		w.apply(ownership.Suspend{Node: owner, Inc: w.first})

		if c.change != nil {
			c.change(w)
		}

		if got := succession.FencesEarly(w.table, w.evidence(), new(w.table.Members[owner])); got != c.want || w.violation != "" {
			t.Errorf("%s: FencesEarly() = %v, want %v %s", name, got, c.want, w.violation)
		}
	}
}
