package voters_test

import (
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/voters"
)

func TestStandbys(t *testing.T) {
	third := func(v *voters.View, release string) {
		join(v, 6, release, true)
		v.Servers = append(v.Servers, voters.Server{ID: node(6)})
		v.Progress[node(6)] = good()
	}

	for _, c := range []struct {
		name   string
		change func(v *voters.View)
		kind   voters.Kind
		node   byte
	}{
		{"an equal newcomer observes", func(v *voters.View) { join(v, 6, "1.0.0", true) }, voters.None, 0},
		{"a keeper is a better standby", func(v *voters.View) { join(v, 6, "keeper", true) }, voters.AddNonvoter, 6},
		{"a draining standby is displaced", func(v *voters.View) { join(v, 6, "1.0.0", true); drain(v, 4) }, voters.AddNonvoter, 6},
		{"a silent standby is replaced", func(v *voters.View) { join(v, 6, "1.0.0", true); alter(v, 4, miss(3)) }, voters.AddNonvoter, 6},
		{"a fenced standby is replaced", func(v *voters.View) { join(v, 6, "1.0.0", true); fence(v, 4) }, voters.AddNonvoter, 6},
		{"the worst of too many is removed", func(v *voters.View) { third(v, "1.0.0"); drain(v, 4) }, voters.Remove, 4},
	} {
		v := rest(t)
		v.Standbys = 2
		c.change(v)

		if got := usual.Next(*v); got.Kind != c.kind || got.Node != node(c.node) {
			t.Errorf("%s: Next = %+v, want %v of node %d", c.name, got, c.kind, c.node)
		}
	}
}
