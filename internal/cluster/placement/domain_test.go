package placement_test

import (
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
)

// Node 1 owns the shard and node 2 mirrors it when node 3 joins.
func TestMirrorReplacement(t *testing.T) {
	type profiles = []ownership.Profile

	all := func(segue.ShardID) (bool, bool) { return true, true }
	owner := ownership.Profile{Zone: "a", Machine: "m", ReplacesMirrors: true}

	for _, tt := range []struct {
		name             string
		profiles         profiles
		drain            bool
		assigned, mirror byte
	}{
		{"another machine", profiles{owner, {Machine: "m"}, {Machine: "n"}}, false, 3, 2},
		{"another zone", profiles{owner, {Zone: "a"}, {Zone: "b"}}, false, 3, 2},
		{"no better domain", profiles{owner, {Zone: "b"}, {Zone: "c"}}, false, 2, 2},
		{"no profile yet", profiles{owner, {Zone: "a"}}, false, 2, 2},
		{"the mirror is low on memory", profiles{owner, {LowMemory: true}, {}}, false, 2, 2},
		{"a drain waits for the replacement", profiles{owner}, true, 3, 2},
		{"a drain without a replacement", profiles{owner, {}, {LowMemory: true, MemoryPercent: 90}}, true, 2, 0},
		{"an owner of Segue 0.1.0", nil, true, 3, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := formed(t, 1)
			f.join(1, "1.0.0")
			f.join(2, "1.0.0")
			f.do(ownership.SetLevel{Level: ownership.LevelMirrors})
			f.own(1, 0)
			f.mirrors(all)
			f.pairs()
			f.join(3, "1.0.0")

			f.table.Profiles = map[segue.NodeID]ownership.Profile{}
			for i, p := range tt.profiles {
				f.table.Profiles[node(byte(i+1))] = p
			}

			if tt.drain {
				f.drain(2)
				f.do(placement.Drain(f.table, node(2))...)
			}

			f.mirrors(all)

			if s := f.table.Shards[0]; s.AssignedMirror[0] != tt.assigned || s.Mirror.Node[0] != tt.mirror {
				t.Errorf("assigned, in sync = nodes %d, %d; want %d, %d", s.AssignedMirror[0], s.Mirror.Node[0], tt.assigned, tt.mirror)
			}
		})
	}
}
