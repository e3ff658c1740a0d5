package ownership_test

import (
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// suspendable is a cluster whose nodes know level 4. Node a owns shard 0.
func suspendable(t *testing.T) *fixture {
	t.Helper()

	f := formed(t, 1)
	for _, n := range []segue.NodeID{a, b, c} {
		f.want(ownership.Done, ownership.Join{
			Node: n, Start: 70, Name: n.String(), Release: "1", MaxLevel: ownership.LevelSuspend, Hosting: true,
		})
	}

	f.place(a)
	f.want(ownership.RefusedLevel, ownership.Suspend{Node: a, Inc: f.inc(a)})
	f.want(ownership.Done, ownership.SetLevel{Level: ownership.LevelSuspend})

	return f
}

func (f *fixture) suspend(n segue.NodeID) {
	f.t.Helper()
	f.want(ownership.Done, ownership.Suspend{Node: n, Inc: f.inc(n)})
}

func (f *fixture) resume(n segue.NodeID) {
	f.t.Helper()
	f.want(ownership.Done, ownership.Resume{Node: n, Inc: f.inc(n)})
}

// While a node is suspended, only commands that lose no state apply to its shards. See
// docs/internals/ownership.md.
func TestSuspendGuards(t *testing.T) {
	outOfSync := ownership.OutOfSync{Session: 1, Shards: []segue.ShardID{0}}

	for _, tt := range []struct {
		name string
		do   func(f *fixture)
	}{
		{"its shard waits for it", func(f *fixture) {
			f.suspend(a)
			f.want(ownership.RefusedAlive, reassign(f, b, 1))
			f.resume(a)
			f.want(ownership.Done, f.open(a, b, 1, false))
		}},
		{"the mirror takes over", func(f *fixture) {
			f.want(ownership.Done, f.open(a, b, 1, true))
			f.want(ownership.Done, commit(1))
			f.want(ownership.RefusedAlive, recoverTo(f, a))
			f.suspend(b)
			f.want(ownership.RefusedSuspended, outOfSync)
			f.want(ownership.Done, recoverTo(f, a))
			f.resume(b)
		}},
		{"but not if it is suspended too", func(f *fixture) {
			f.want(ownership.Done, f.open(a, b, 1, true))
			f.want(ownership.Done, commit(1))
			f.suspend(b)
			f.suspend(a)
			f.want(ownership.RefusedSuspended, recoverTo(f, a))
			f.fence(b)
			f.want(ownership.RefusedHeirLives, reassign(f, c, 1))
			f.resume(a)
			f.want(ownership.Done, recoverTo(f, a))
		}},
		{"the mirror takes over on the way back", func(f *fixture) {
			f.want(ownership.Done, f.open(a, b, 1, true))
			f.want(ownership.Done, commit(1))
			f.want(ownership.Done, f.open(b, a, 2, false))
			f.suspend(b)
			f.want(ownership.RefusedSuspended, abort(2))
			f.want(ownership.Done, recoverTo(f, a))
		}},
		{"the target of a session may lack something", func(f *fixture) {
			f.want(ownership.Done, f.open(a, b, 1, false))
			f.suspend(a)
			f.want(ownership.RefusedAlive, recoverTo(f, b))
			f.want(ownership.RefusedSuspended, abort(1))
			f.resume(a)
			f.want(ownership.Done, abort(1))
		}},
		{"and commits if it does not", func(f *fixture) {
			f.want(ownership.Done, f.open(a, b, 1, false))
			f.suspend(a)
			f.want(ownership.Done, commit(1))
		}},
		{"nothing is given to it", func(f *fixture) {
			f.want(ownership.Done, f.open(a, b, 1, false))
			f.suspend(b)
			f.want(ownership.RefusedSuspended, commit(1))
			f.want(ownership.Done, abort(1))
		}},
		{"a fence ends it", func(f *fixture) {
			f.suspend(a)
			f.fence(a)
			f.want(ownership.RefusedFenced, ownership.Resume{Node: a, Inc: f.inc(a)})
			f.want(ownership.RefusedFenced, ownership.Suspend{Node: a, Inc: f.inc(a)})
			f.want(ownership.Done, reassign(f, b, 1))
		}},
		{"another start is not suspended", func(f *fixture) {
			old := f.inc(a)
			f.suspend(a)
			f.want(ownership.Done, ownership.Join{
				Node: a, Start: 99, Name: "a", Release: "1", MaxLevel: ownership.LevelSuspend, Hosting: true,
			})
			f.want(ownership.RefusedFenced, ownership.Suspend{Node: a, Inc: old})

			if !f.table.Serves(a, f.inc(a)) {
				f.t.Error("the new start is suspended")
			}
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := suspendable(t)
			tt.do(f)
		})
	}
}

// A resumed node may get a lease once it has applied its Resume entry. A repeated Resume changes nothing.
func TestResumed(t *testing.T) {
	f := suspendable(t)
	f.suspend(a)
	f.suspend(a)

	if m := f.table.Members[a]; !m.Suspended || m.Resumed != 0 || f.table.Serves(a, m.Inc) || !f.table.Live(a, m.Inc) {
		t.Errorf("the suspended node is %+v", m)
	}

	f.resume(a)
	at := f.index
	f.resume(a)

	if m := f.table.Members[a]; m.Suspended || m.Resumed != at || !f.table.Serves(a, m.Inc) {
		t.Errorf("the node that resumed at %d is %+v", at, m)
	}
}
