package placement_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
)

// mirrors applies the commands of Mirrors until it returns none.
func (f *fixture) mirrors(should func(segue.ShardID) (bool, bool)) {
	f.t.Helper()

	for range 3 {
		cmds := placement.Mirrors(f.table, should)
		if len(cmds) == 0 {
			return
		}

		f.do(cmds...)
	}

	f.t.Errorf("Mirrors() = %+v after three rounds, want none", placement.Mirrors(f.table, should))
}

// pairs brings every assigned mirror in sync.
func (f *fixture) pairs() {
	f.t.Helper()

	for i, s := range f.table.Shards {
		if to := s.AssignedMirror; !to.IsZero() && to != s.Owner && s.Mirror.Session == 0 {
			id := s.LastSession + 1
			at := ownership.ShardEpoch{Shard: segue.ShardID(i), Epoch: s.Epoch}
			f.do(
				ownership.Open{
					Session: id, From: s.Owner, FromInc: s.OwnerInc, To: to, ToInc: f.table.Members[to].Inc, Pair: true,
					Shards: []ownership.ShardEpoch{at},
				},
				ownership.Commit{Session: id, Shards: []ownership.Tally{{Shard: at.Shard}}},
			)
		}
	}
}

// Node 1 owns shards 0 to 3. It runs 1.0.0, as nodes 2 and 3; 4 runs 1.0.1.
func TestMirrors(t *testing.T) {
	all := func(segue.ShardID) (bool, bool) { return true, true }

	tests := []struct {
		name   string
		setup  func(f *fixture)
		should func(segue.ShardID) (bool, bool)
		want   []byte // the nodes that should mirror shards 0 to 3
		synced int    // mirrors that are left
	}{
		{"evenly, at the owner's release", func(*fixture) {}, all, []byte{2, 3, 2, 3}, 0},
		{"only what should have one", func(*fixture) {}, func(s segue.ShardID) (bool, bool) { return s == 1, true }, []byte{0, 2, 0, 0}, 0},
		{"nobody said", func(*fixture) {}, func(segue.ShardID) (bool, bool) { return true, false }, []byte{0, 0, 0, 0}, 0},
		{"at another release if there is no peer", func(f *fixture) { f.fence(2); f.fence(3) }, all, []byte{4, 4, 4, 4}, 0},
		{"nowhere", func(f *fixture) { f.fence(2); f.fence(3); f.drain(4) }, all, []byte{0, 0, 0, 0}, 0},
		{"what moves is left alone", func(f *fixture) { f.assign(1, 4, ownership.CauseOperator) }, all, []byte{2, 0, 3, 2}, 0},
		{"what is in sync stays", func(f *fixture) { f.mirrors(all); f.pairs(); f.join(5, "1.0.0") }, all, []byte{2, 3, 2, 3}, 4},
		{"another one for one that died", func(f *fixture) { f.mirrors(all); f.pairs(); f.fence(2) }, all, []byte{3, 3, 3, 3}, 2},
		{"another one for one that drains", func(f *fixture) {
			f.mirrors(all)
			f.pairs()
			f.drain(2)
			f.do(placement.Drain(f.table, node(2))...)
		}, all, []byte{3, 3, 3, 3}, 2},
		{
			"nobody wants them any more", func(f *fixture) { f.mirrors(all); f.pairs() },
			func(segue.ShardID) (bool, bool) { return false, true },
			[]byte{0, 0, 0, 0},
			4,
		}, // the rollout ends unassigned mirrors
		{"back to the owner's release", func(f *fixture) {
			f.drain(2)
			f.drain(3)
			f.mirrors(all)
			f.pairs()
			f.do(ownership.Drain{Node: node(2), Inc: f.inc(2)})
		}, all, []byte{2, 2, 2, 2}, 0},
		{"but not while rollout progressed", func(f *fixture) {
			f.drain(2)
			f.drain(3)
			f.mirrors(all)
			f.pairs()
			f.do(ownership.Drain{Node: node(2), Inc: f.inc(2)})
			f.rollout("1.0.0", "1.0.1", ownership.Progressing)
		}, all, []byte{4, 4, 4, 4}, 4},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			f := formed(t, 4)
			for i, r := range []string{"1.0.0", "1.0.0", "1.0.0", "1.0.1"} {
				f.join(byte(i+1), r)
			}

			f.do(ownership.SetLevel{Level: ownership.LevelMirrors})
			f.own(1, 0, 1, 2, 3)
			tt.setup(f)
			f.mirrors(tt.should)

			got, synced := make([]byte, 4), 0

			for i, s := range f.table.Shards {
				got[i] = s.AssignedMirror[0]

				if s.Mirror.Session != 0 {
					synced++
				}
			}

			if diff := cmp.Diff(tt.want, got); diff != "" || synced != tt.synced {
				t.Errorf("%d shards have a mirror, want %d; assigned (-want +got):\n%s", synced, tt.synced, diff)
			}
		})
	}
}

// A node that drains gives each shard to its mirror.
func TestDrainGoesToMirrors(t *testing.T) {
	f := formed(t, 4)
	for i := range 3 {
		f.join(byte(i+1), "1.0.0")
	}

	f.do(ownership.SetLevel{Level: ownership.LevelMirrors})
	f.own(1, 0, 1, 2, 3)
	f.mirrors(func(segue.ShardID) (bool, bool) { return true, true })
	f.pairs()
	f.drain(1)
	f.do(placement.Drain(f.table, node(1))...)

	for i, s := range f.table.Shards {
		if s.Assigned != s.Mirror.Node {
			t.Errorf("shard %d goes to %s, want its mirror %s", i, s.Assigned, s.Mirror.Node)
		}
	}
}
