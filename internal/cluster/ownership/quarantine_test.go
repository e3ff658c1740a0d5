package ownership_test

import (
	"fmt"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// quarantinedID is the id of the first quarantined process of a cluster with one shard.
const quarantinedID segue.ShardID = 1

// divisible returns a table whose shard is owned by node a and may be divided,
// with a session to b.
func divisible(t *testing.T) *fixture {
	t.Helper()

	f := formed(t, 1)
	f.want(ownership.RefusedLevel, ownership.SetLevel{Level: ownership.LevelQuarantine})

	for i, n := range []segue.NodeID{a, b, c} {
		f.want(ownership.Done, ownership.Join{
			Node: n, Start: uint64(i + 50), Name: fmt.Sprint(n), Release: fmt.Sprintf("1.0.%d", i), MaxLevel: ownership.MaxLevel, Hosting: true,
		})
	}

	f.place(a)
	f.want(ownership.Done, f.open(a, b, 1, false))
	f.want(ownership.RefusedLevel, odd(1, "cart/x"))
	f.want(ownership.Done, ownership.SetLevel{Level: ownership.LevelQuarantine})

	return f
}

func odd(session segue.SessionID, process string) ownership.Quarantine {
	return ownership.Quarantine{Session: session, Process: process, Reason: "odd"}
}

// wantQuarantined checks that the process is quarantined at a node.
func (f *fixture) wantQuarantined(owner segue.NodeID) {
	f.t.Helper()

	if q := f.table.Isolated(quarantinedID); q.Shard.Owner != owner || q.Process == "" {
		f.t.Errorf("the process is %+v, want it quarantined at node %v", q, owner)
	}
}

// wantHome checks that it is a part of its shard at a node.
func (f *fixture) wantHome(owner segue.NodeID) {
	f.t.Helper()

	if q := f.table.Isolated(quarantinedID); f.table.Shards[0].Owner != owner || q.Process != "" {
		f.t.Errorf("the process is %+v, want it at home at node %v", q, owner)
	}
}

// move brings the quarantined process to another node.
func (f *fixture) move(from, to segue.NodeID, id segue.SessionID) {
	f.t.Helper()

	open := f.open(from, to, id, false)
	open.Shards = []ownership.ShardEpoch{{Shard: quarantinedID, Epoch: f.table.At(quarantinedID).Epoch}}
	f.want(ownership.Done, open)
	f.want(ownership.Done, ownership.Commit{Session: id, Shards: []ownership.Tally{{Shard: quarantinedID}}})
}

// recoverQuarantined lets node a die while the process moves from there to b.
func (f *fixture) recoverQuarantined() {
	f.t.Helper()

	at := ownership.ShardEpoch{Shard: quarantinedID, Epoch: f.table.At(quarantinedID).Epoch}
	open := f.open(a, b, 2, false)
	open.Shards = []ownership.ShardEpoch{at}
	f.want(ownership.Done, open)
	f.fence(a)
	f.want(ownership.Done, ownership.Recover{Shard: at, To: b, ToInc: f.inc(b), Known: 1})
	f.wantQuarantined(b)
}

func (f *fixture) lost(n uint64) ownership.ReportLoss {
	return ownership.ReportLoss{
		Shard: ownership.ShardEpoch{Shard: quarantinedID, Epoch: f.table.At(quarantinedID).Epoch}, Node: a, Inc: f.inc(a), Count: n,
	}
}

// docs/internals/ownership.md.
func TestQuarantine(t *testing.T) {
	tests := []struct {
		name string
		do   func(f *fixture)
	}{
		{"only within a session", func(f *fixture) {
			f.want(ownership.RefusedSession, odd(2, "cart/x"))
			f.want(ownership.Done, commit(1))
			f.want(ownership.RefusedSession, odd(1, "cart/x"))
		}},
		{"only by a source that lives", func(f *fixture) { f.fence(a); f.want(ownership.RefusedFenced, odd(1, "cart/x")) }},
		{"only what is an address", func(f *fixture) { f.want(ownership.RefusedArgument, odd(1, "cart")) }},
		{"it stays while its shard moves, and follows it", func(f *fixture) {
			f.want(ownership.Done, odd(1, "cart/x"))
			f.want(ownership.Done, odd(1, "cart/x"))
			f.want(ownership.Done, commit(1))
			f.wantQuarantined(a)
			f.want(ownership.RefusedBusy, ownership.Leave{Node: a, Inc: f.inc(a)})

			before := f.table.At(quarantinedID).Epoch
			f.move(a, b, 2)
			f.wantHome(b)

			if got := f.table.Shards[0].Epoch; got <= before {
				t.Errorf("the epoch of the shard is %d, want more than the process had, %d", got, before)
			}

			f.want(ownership.RefusedShard, ownership.Assign{Moves: []ownership.Move{{Shard: quarantinedID, To: c}}})
			f.want(ownership.Done, ownership.Commit{Session: 2, Shards: []ownership.Tally{{Shard: quarantinedID}}})
		}},
		{"it is at home when its shard comes back", func(f *fixture) {
			f.want(ownership.Done, odd(1, "cart/x"))
			f.want(ownership.Done, commit(1))
			f.want(ownership.Done, f.open(b, a, 2, false))
			f.wantQuarantined(a)
			f.want(ownership.Done, commit(2))
			f.wantHome(a)
		}},
		{"it is at home when its shard stays", func(f *fixture) {
			f.want(ownership.Done, odd(1, "cart/x"))
			f.want(ownership.Done, abort(1))
			f.wantHome(a)
		}},
		{"a hold tells which release cannot take it", func(f *fixture) {
			f.want(ownership.Done, odd(1, "cart/x"))
			f.want(ownership.Done, commit(1))

			open := f.open(a, c, 2, false)
			open.Shards = []ownership.ShardEpoch{{Shard: quarantinedID, Epoch: f.table.At(quarantinedID).Epoch}}
			f.want(ownership.Done, open)
			f.want(ownership.Done, ownership.HoldShards{Shards: []segue.ShardID{quarantinedID}, Reason: "odder"})

			if q := f.table.Isolated(quarantinedID); q.Release != "1.0.2" || q.Shard.Hold.Reason != "odder" {
				t.Errorf("refused by %s because of %q", q.Release, q.Shard.Hold.Reason)
			}
		}},
		{"it is at home when its new owner has it, although the old one died", func(f *fixture) {
			f.want(ownership.Done, odd(1, "cart/x"))
			f.want(ownership.Done, commit(1))
			f.recoverQuarantined()
			f.want(ownership.Done, f.lost(0))
			f.wantHome(b)
		}},
		{"it is lost when its new owner lacks it", func(f *fixture) {
			f.want(ownership.Done, odd(1, "cart/x"))
			f.want(ownership.Done, commit(1))
			f.recoverQuarantined()
			f.want(ownership.Done, f.lost(1))
			f.want(ownership.Done, f.lost(1))
			f.wantQuarantined(b)

			if l := f.table.Losses; len(l) != 1 || l[0].Shard != 0 || l[0].Names[0] != "cart/x" {
				t.Errorf("losses = %+v, want cart/x of shard 0", l)
			}
		}},
		{"its loss has its name", func(f *fixture) {
			f.want(ownership.Done, odd(1, "cart/x"))
			f.want(ownership.Done, commit(1))
			f.fence(a)
			f.want(ownership.Done, ownership.Reassign{
				Shard: ownership.ShardEpoch{Shard: quarantinedID, Epoch: f.table.At(quarantinedID).Epoch}, To: b, ToInc: f.inc(b), Lost: 1,
			})
			f.wantQuarantined(b) // still quarantined, although b owns its shard

			if l := f.table.Losses; len(l) != 1 || l[0].Shard != 0 || l[0].Names[0] != "cart/x" {
				t.Errorf("losses = %+v, want cart/x of shard 0", l)
			}
		}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) { tt.do(divisible(t)) })
	}
}

// Quarantine is limited per shard and per cluster. A process that rejoins its shard frees a slot.
func TestQuarantineHasLimits(t *testing.T) {
	const shards = 64

	f := formed(t, shards)
	for i, n := range []segue.NodeID{a, b} {
		f.want(ownership.Done, ownership.Join{Node: n, Start: uint64(i + 50), Name: fmt.Sprint(n), Release: "1", MaxLevel: 2, Hosting: true})
	}

	f.fence(c)
	f.want(ownership.Done, ownership.SetLevel{Level: ownership.LevelQuarantine})

	var all []segue.ShardID
	for i := range segue.ShardID(shards) {
		all = append(all, i)
	}

	f.want(ownership.Done, ownership.Place{Shards: all, Node: a, Inc: f.inc(a)})

	quarantine := func(session segue.SessionID) int {
		open := f.open(a, b, session, false)
		open.Shards = nil

		for _, id := range all {
			open.Shards = append(open.Shards, ownership.ShardEpoch{Shard: id, Epoch: f.table.Shards[id].Epoch})
		}

		f.want(ownership.Done, open)

		perShard, done := map[segue.ShardID]int{}, 0

		for i := range 600 {
			addr := segue.Address{Kind: "cart", Key: fmt.Sprint(session, i)}
			cmd := odd(session, addr.String())
			cmd.Shard = segue.ShardOf(addr, shards)

			want := ownership.Done
			if perShard[cmd.Shard] == ownership.MaxQuarantinedPerShard || done == ownership.MaxQuarantined {
				want = ownership.RefusedLimit
			}

			if r := f.apply(cmd); r.Verdicts[0].Refusal != want {
				t.Fatalf("%d of %d in shard %d: %v, want %q", perShard[cmd.Shard], done, cmd.Shard, r.Verdicts, want)
			} else if want == ownership.Done {
				perShard[cmd.Shard]++
				done++
			}
		}

		f.want(ownership.Done, ownership.Abort{Session: session, Shards: all})

		return done
	}

	for session := range segue.SessionID(2) {
		if got := quarantine(session + 1); got != ownership.MaxQuarantined || len(f.table.Quarantined) != got {
			t.Errorf("%d processes are quarantined, in %d records, want %d", got, len(f.table.Quarantined), ownership.MaxQuarantined)
		}
	}
}
