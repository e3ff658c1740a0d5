package ownership_test

import (
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// Each guard on a mirror created by a pairing is tested separately.
func TestMirrorGuards(t *testing.T) {
	pairs := func(f *fixture, id segue.SessionID, to segue.NodeID) ownership.Open {
		o := f.open(a, to, id, false)
		o.Pair = true

		return o
	}
	assign := func(n segue.NodeID) ownership.AssignMirror {
		return ownership.AssignMirror{Moves: []ownership.Move{{Shard: 0, To: n}}}
	}

	tests := []struct {
		name string
		do   func(f *fixture)
	}{
		{"a pairing makes the target the mirror", func(f *fixture) {
			before := f.table.Shards[0].Epoch
			f.want(ownership.Done, pairs(f, 1, b))
			f.want(ownership.Done, pairs(f, 1, b))
			f.want(ownership.Done, commit(1))
			f.want(ownership.Done, commit(1))

			s := f.table.Shards[0]
			if s.Owner != a || s.Mirror != (ownership.Mirror{Node: b, Inc: f.inc(b), Session: 1}) || s.Session.ID != 0 || s.Epoch <= before {
				f.t.Errorf("after a pairing the shard is %+v, want it of a with the mirror b, at a later epoch than %d", s, before)
			}
		}},
		{"a second mirror", func(f *fixture) {
			f.want(ownership.Done, pairs(f, 1, b))
			f.want(ownership.Done, commit(1))
			f.want(ownership.RefusedMirror, pairs(f, 2, b))
			f.want(ownership.RefusedMirror, pairs(f, 2, c))
			f.want(ownership.Done, f.open(a, b, 2, false)) // it may move there
		}},
		{"an aborted pairing makes none", func(f *fixture) {
			f.want(ownership.Done, pairs(f, 1, b))
			f.want(ownership.Done, abort(1))
			f.want(ownership.RefusedSession, commit(1))
		}},
		{"recover in a pairing", func(f *fixture) {
			f.want(ownership.Done, pairs(f, 1, b))
			f.fence(a)
			f.want(ownership.RefusedHeirLives, reassign(f, c, 1))
			f.want(ownership.Done, recoverTo(f, b))
		}},
		{"assigned to the owner", func(f *fixture) { f.want(ownership.RefusedArgument, assign(a)) }},
		{"assigned to a stranger", func(f *fixture) { f.want(ownership.RefusedMember, assign(segue.NodeID{9})) }},
		{"assigned to the dead", func(f *fixture) { f.fence(b); f.want(ownership.RefusedFenced, assign(b)) }},
		{"assigned, and taken back", func(f *fixture) {
			f.want(ownership.Done, assign(b))

			if !f.table.Bakes(0) {
				f.t.Error("a shard that should have a mirror moves without one")
			}

			f.want(ownership.Done, assign(segue.NodeID{}))

			if s := f.table.Shards[0]; !s.AssignedMirror.IsZero() || f.table.Bakes(0) {
				f.t.Errorf("the shard is %+v, want no mirror", s)
			}
		}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			f := formed(t, 1)
			f.place(a)

			f.want(ownership.RefusedLevel, pairs(f, 1, b))
			f.want(ownership.RefusedLevel, assign(b))
			raise(f)
			tt.do(f)
		})
	}
}

// raise lets the three nodes use every command.
func raise(f *fixture) {
	for n, m := range f.table.Members {
		m.MaxLevel = ownership.MaxLevel
		f.table.Members[n] = m
	}

	f.want(ownership.Done, ownership.SetLevel{Level: ownership.MaxLevel})
}
