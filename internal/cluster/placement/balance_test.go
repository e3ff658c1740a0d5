package placement_test

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
)

// Node 1 has 20 shards of 1.0.0. Nodes 2 and 3 of that release, and 4 and 5 of 1.0.1,
// have none; 9 is a keeper.
func TestBalance(t *testing.T) {
	tests := []struct {
		name  string
		setup func(f *fixture)
		want  map[byte]int // shards that each node should have then
	}{
		{"evenly", func(*fixture) {}, map[byte]int{1: 7, 2: 7, 3: 6}},
		{"not to whom just came", func(f *fixture) { f.restart(3, "1.0.0") }, map[byte]int{1: 10, 2: 10}},
		{"not to whom drains", func(f *fixture) { f.drain(2) }, map[byte]int{1: 10, 3: 10}},
		{"not of who is alone", func(f *fixture) { f.fence(2); f.fence(3) }, map[byte]int{1: 20}},
		{"not during a rollout", func(f *fixture) { f.rollout("1.0.0", "1.0.1", ownership.Baking) }, map[byte]int{1: 20}},
		{"again after it", func(f *fixture) { f.rollout("1.0.0", "1.0.1", ownership.Completed) }, map[byte]int{1: 7, 2: 7, 3: 6}},
		{"not what is held", func(f *fixture) {
			for s := range segue.ShardID(18) {
				f.hold(s)
			}
		}, map[byte]int{1: 18, 2: 1, 3: 1}},
		{"what is on its way counts", func(f *fixture) {
			for s := range segue.ShardID(6) {
				f.assign(s, 2, ownership.CauseNone)
			}
		}, map[byte]int{1: 7, 2: 7, 3: 6}},
		{"small differences stay", func(f *fixture) {
			for s := range segue.ShardID(12) {
				f.assign(s, 2+byte(s%2), ownership.CauseNone)
			}
		}, map[byte]int{1: 8, 2: 6, 3: 6}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			f := formed(t, 20)
			for i, r := range []string{"1.0.0", "1.0.0", "1.0.0", "1.0.1", "1.0.1"} {
				f.join(byte(i+1), r)
			}

			f.join(9, "keeper")

			for s := range segue.ShardID(20) {
				f.own(1, s)
			}

			tt.setup(f)

			settled := func(m *ownership.Member) bool { return m.Start == 1 }
			cmds := placement.Balance(f.table, settled)
			f.do(cmds...)

			got := map[byte]int{}
			for i := range f.table.Shards {
				got[placement.Holder(&f.table.Shards[i])[0]]++
			}

			if diff := cmp.Diff(tt.want, got); diff != "" {
				t.Errorf("shards after %+v (-want +got):\n%s", cmds, diff)
			}

			if again := placement.Balance(f.table, settled); len(again) > 0 {
				t.Errorf("Balance() again = %+v, want nothing", again)
			}
		})
	}
}

// Each release is balanced by itself.
func TestBalanceOfTwoReleases(t *testing.T) {
	f := formed(t, 12)
	for i, r := range []string{"1.0.0", "1.0.1", "1.0.0", "1.0.1"} {
		f.join(byte(i+1), r)
	}

	f.own(1, 0, 1, 2, 3, 4, 5)
	f.own(2, 6, 7, 8, 9, 10, 11)
	f.do(placement.Balance(f.table, placement.Any)...)

	if got, want := f.assigned(), []byte{3, 3, 3, 0, 0, 0, 4, 4, 4, 0, 0, 0}; !slices.Equal(got, want) {
		t.Errorf("shards are assigned to %v, want %v", got, want)
	}
}
