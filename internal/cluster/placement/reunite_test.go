package placement_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
)

// quarantinedID is the id of the quarantined process.
const quarantinedID segue.ShardID = 1

// divided is a shard that went from node 1 to node 3, of the next release,
// without one process.
func divided(t *testing.T) *fixture {
	t.Helper()

	f := formed(t, 1)
	for i, r := range []string{"1.0.0", "1.0.0", "1.0.1", "1.0.2"} {
		f.join(byte(i+1), r)
	}

	f.do(ownership.SetLevel{Level: ownership.LevelQuarantine})
	f.own(1, 0)
	f.move(0, 1, 3, 1, ownership.Quarantine{Session: 1, Process: "cart/x", Reason: "odd"})

	return f
}

// move takes a shard from one node to another, with a command in between.
func (f *fixture) move(shard segue.ShardID, from, to byte, id segue.SessionID, within ...ownership.Command) {
	f.t.Helper()
	f.do(ownership.Open{
		Session: id, From: node(from), FromInc: f.inc(from), To: node(to), ToInc: f.inc(to),
		Shards: []ownership.ShardEpoch{{Shard: shard, Epoch: f.table.At(shard).Epoch}},
	})
	f.do(within...)
	f.do(ownership.Commit{Session: id, Shards: []ownership.Tally{{Shard: shard}}})
}

func TestReuniteLeavesAProcessToAReaderWithAnOutdatedProfile(t *testing.T) {
	f := divided(t)
	f.assign(quarantinedID, 4, ownership.CauseOperator)
	f.do(ownership.Unhold{Shards: []segue.ShardID{quarantinedID}})

	if cmds := placement.Reunite(f.table.WithProfiles(map[segue.NodeID]ownership.Profile{node(4): {Unchecked: true}})); len(cmds) > 0 {
		t.Errorf("Reunite() = %+v, want nothing", cmds)
	}
}

func TestReunite(t *testing.T) {
	for _, tt := range []struct {
		name  string
		setup func(f *fixture)
		want  byte // node that the process is sent to, 0 for none
	}{
		{"it stays while its shard is at the release that refused it", func(*fixture) {}, 0},
		{"somebody wants it to be tried again", func(f *fixture) { f.do(ownership.Unhold{Shards: []segue.ShardID{quarantinedID}}) }, 3},
		{"its shard went to another release", func(f *fixture) { f.move(0, 3, 4, 2) }, 4},
		{"its shard went back, to another node", func(f *fixture) { f.move(0, 3, 2, 2) }, 2},
		{"its shard is on its way", func(f *fixture) {
			f.move(0, 3, 4, 2)
			f.assign(0, 2, ownership.CauseOperator)
		}, 0},
		{"it is refused again", func(f *fixture) {
			f.move(0, 3, 4, 2)
			f.assign(quarantinedID, 4, ownership.CauseNone)
			f.do(ownership.Unhold{Shards: []segue.ShardID{quarantinedID}}, ownership.Open{
				Session: 3, From: node(1), FromInc: f.inc(1), To: node(4), ToInc: f.inc(4),
				Shards: []ownership.ShardEpoch{{Shard: quarantinedID, Epoch: f.table.At(quarantinedID).Epoch}},
			})
			f.do(ownership.HoldShards{Shards: []segue.ShardID{quarantinedID}, Reason: "odder"})
			f.do(ownership.Abort{Session: 3, Shards: []segue.ShardID{quarantinedID}}, ownership.Assign{Moves: []ownership.Move{{Shard: quarantinedID}}})
		}, 0},
		{"somebody sent it to a node that may read it", func(f *fixture) {
			f.assign(quarantinedID, 4, ownership.CauseOperator)
			f.do(ownership.Unhold{Shards: []segue.ShardID{quarantinedID}})
		}, 4},
		{"that cannot read it either", func(f *fixture) {
			f.assign(quarantinedID, 4, ownership.CauseOperator)
			f.do(ownership.Unhold{Shards: []segue.ShardID{quarantinedID}}, ownership.Open{
				Session: 2, From: node(1), FromInc: f.inc(1), To: node(4), ToInc: f.inc(4),
				Shards: []ownership.ShardEpoch{{Shard: quarantinedID, Epoch: f.table.At(quarantinedID).Epoch}},
			})
			f.do(ownership.HoldShards{Shards: []segue.ShardID{quarantinedID}, Reason: "odder"})
			f.do(ownership.Abort{Session: 2, Shards: []segue.ShardID{quarantinedID}})
		}, 3},
		{"its node drains: to a peer", func(f *fixture) { f.drain(1); f.do(placement.Drain(f.table, node(1))...) }, 2},
		{"its node drains, and no peer is left", func(f *fixture) {
			f.fence(2)
			f.drain(1)
			f.do(placement.Drain(f.table, node(1))...)
		}, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := divided(t)
			tt.setup(f)
			f.do(placement.Reunite(f.table)...)

			s := f.table.At(quarantinedID)
			if diff := cmp.Diff(tt.want, s.Assigned[0]); diff != "" || (s.Hold.Reason == "") != (tt.want > 0) {
				t.Errorf("after Reunite() the process is assigned (-want +got), hold %q:\n%s", s.Hold.Reason, diff)
			}

			if again := placement.Reunite(f.table); len(again) > 0 {
				t.Errorf("Reunite() once more = %+v, want nothing", again)
			}
		})
	}
}

// A draining node passes a parked process to a peer, still parked, unless it should follow its shard to another
// release.
func TestUnreadGoesOn(t *testing.T) {
	for _, tt := range []struct {
		name  string
		setup func(f *fixture)
		want  byte // node that the process is sent to
		cause ownership.Cause
	}{
		{"to a peer", func(*fixture) {}, 5, ownership.CauseStop},
		{"to any other, without a peer", func(f *fixture) { f.fence(5) }, 4, ownership.CauseStop},
		{"to its shard, at another release", func(f *fixture) { f.move(0, 3, 4, 3) }, 4, ownership.CauseNone},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := divided(t)
			f.join(5, "1.0.1")
			f.drain(1)
			f.fence(2)
			f.do(placement.HandOn(f.table, node(1))...)
			f.move(quarantinedID, 1, 3, 2)
			f.fence(1)
			tt.setup(f)

			f.drain(3)
			f.do(placement.Drain(f.table, node(3))...)
			f.do(placement.Reunite(f.table)...)

			if s := f.table.At(quarantinedID); s.Assigned != node(tt.want) || s.Cause != tt.cause {
				t.Errorf("the process is %+v, want it assigned to node %d with cause %v", s, tt.want, tt.cause)
			}

			if again := append(placement.HandOn(f.table, node(3)), placement.Reunite(f.table)...); again != nil {
				t.Errorf("there is more to do: %+v", again)
			}
		})
	}
}

// An operator sends a parked process to a node of another release. Meanwhile it does not follow its shard.
func TestReader(t *testing.T) {
	f := divided(t)
	f.join(5, "1.0.1")
	f.drain(1)
	f.fence(2)
	f.do(placement.HandOn(f.table, node(1))...)
	f.move(quarantinedID, 1, 3, 2)
	f.move(0, 3, 5, 3)

	to, ok := placement.Reader(f.table, quarantinedID)
	if want := node(4); to != want || !ok {
		t.Fatalf("Reader() = %v, %t, want %v of release 1.0.2", to, ok, want)
	}

	f.do(ownership.Assign{Moves: []ownership.Move{{Shard: quarantinedID, To: to}}, Cause: ownership.CauseOperator}, ownership.Unhold{Shards: []segue.ShardID{quarantinedID}})

	if cmds := placement.Reunite(f.table); cmds != nil {
		t.Errorf("Reunite() on its way = %+v, want nothing", cmds)
	}

	f.fence(4)

	if to, ok := placement.Reader(f.table, quarantinedID); ok {
		t.Errorf("Reader() without another release = %v, want none", to)
	}
}

// State that only a stopping node can read is parked on other nodes, once.
func TestHandOn(t *testing.T) {
	f := divided(t)
	f.drain(1)

	if cmds := placement.HandOn(f.table, node(1)); cmds != nil {
		t.Errorf("HandOn() while a peer can take it = %+v, want nothing", cmds)
	}

	f.fence(2)
	f.do(placement.HandOn(f.table, node(1))...)

	if s := f.table.At(quarantinedID); s.Assigned != node(3) || s.Cause != ownership.CauseStop {
		t.Errorf("after HandOn() the process is %+v, want it to follow its shard to node 3", s)
	}

	if cmds := append(placement.HandOn(f.table, node(1)), placement.Reunite(f.table)...); cmds != nil {
		t.Errorf("there is more to do: %+v", cmds)
	}

	f.move(quarantinedID, 1, 3, 2)

	if q := f.table.Isolated(quarantinedID); q.Process == "" || !q.Unread || q.Release != "1.0.1" {
		t.Errorf("the process is %+v, want it apart and unread at 1.0.1", q)
	}

	f.move(0, 3, 4, 3)
	f.do(placement.Reunite(f.table)...)
	f.move(quarantinedID, 3, 4, 4)

	if q := f.table.Isolated(quarantinedID); q.Process != "" {
		t.Errorf("the process is %+v, want it at home", q)
	}
}
