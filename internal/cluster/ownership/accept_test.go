package ownership_test

import (
	"bytes"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
)

// accepting is a cluster that may accept losses. Node a owns shard 0.
func accepting(t *testing.T) *fixture {
	t.Helper()

	f := formed(t, 2)
	for _, n := range []segue.NodeID{a, b, c} {
		f.want(ownership.Done, ownership.Join{
			Node: n, Start: 70, Name: n.String(), Release: "1", MaxLevel: ownership.LevelAccept, Hosting: true,
		})
	}

	f.place(a)
	f.want(ownership.RefusedLevel, accept(f))
	f.want(ownership.Done, ownership.SetLevel{Level: ownership.LevelAccept})

	return f
}

// accept accepts all losses so far.
func accept(f *fixture) ownership.AcceptLosses {
	return ownership.AcceptLosses{Shards: []segue.ShardID{0}, Seen: f.index, Actor: "bob", Reason: "rebuilt"}
}

// Only losses that the operator has seen are accepted, each once, and they stay in the list.
func TestAcceptLosses(t *testing.T) {
	t.Parallel()

	f := accepting(t)
	f.fence(a)

	early := accept(f)
	f.want(ownership.Done, reassign(f, b, 7))
	f.want(ownership.RefusedLost, early)

	if got := f.table.Unaccepted(); len(got) != 1 || got[0] != 0 {
		t.Errorf("Unaccepted() = %v, want shard 0", got)
	}

	seen := accept(f)
	at := f.want(ownership.Done, seen).Index
	f.want(ownership.Done, seen) // asked again

	if s, l := f.table.Shards[0], f.table.Losses; s.Lost != 0 || s.Accepted != at || len(l) != 1 || l[0].Accepted != at || l[0].Count != 7 {
		t.Errorf("after entry %d: %+v, losses %+v", at, s, l)
	}

	if got := f.table.Unaccepted(); len(got) != 0 {
		t.Errorf("Unaccepted() = %v, want none", got)
	}

	f.fence(b)
	f.want(ownership.Done, reassign(f, c, 1))
	f.want(ownership.RefusedLost, seen) // the same request arrives late

	if s := f.table.Shards[0]; s.Lost != 1 {
		t.Errorf("a later loss was given up as well: %+v", s)
	}
}

// Accepting losses discards no state of a suspended node or an open session.
func TestAcceptLossesGivesUpNothingThatLives(t *testing.T) {
	t.Parallel()

	f := accepting(t)
	f.fence(a)
	f.want(ownership.Done, reassign(f, b, 7))

	f.want(ownership.Done, f.open(b, c, 1, false))
	f.want(ownership.RefusedOpen, accept(f))
	f.want(ownership.Done, abort(1))

	f.suspend(b)
	f.want(ownership.Done, accept(f))
	f.want(ownership.RefusedAlive, reassign(f, c, 1))

	if s := f.table.Shards[0]; s.Owner != b || s.Lost != 0 {
		t.Errorf("the shard waits for its owner, and is %+v", s)
	}

	other := accept(f)
	other.Shards[0] = 2
	f.want(ownership.RefusedShard, other)
}

// Losses that were dropped from the history may have affected any shard.
func TestAcceptLossesAfterMoreThanAreKept(t *testing.T) {
	t.Parallel()

	f := accepting(t)
	f.fence(a)
	f.want(ownership.Done, reassign(f, b, 7))

	seen := accept(f)

	for range ownership.MaxLosses {
		f.want(ownership.Done, ownership.Place{Shards: []segue.ShardID{1}, Node: b, Inc: f.inc(b)})
		f.want(ownership.Done, ownership.ReportLoss{
			Shard: ownership.ShardEpoch{Shard: 1, Epoch: f.table.Shards[1].Epoch}, Node: a, Inc: segue.Incarnation(f.index), Count: 1,
		})
	}

	f.want(ownership.RefusedLost, seen)
	f.want(ownership.Done, accept(f))
}

// The formats in which an acceptance is kept.
func TestGoldenAccepted(t *testing.T) {
	t.Parallel()

	cmd := ownership.AcceptLosses{Shards: []segue.ShardID{1}, Seen: 9, Actor: "bob", Reason: "rebuilt"}

	data, err := ownership.Encode(cmd, 3, 4)
	if err != nil {
		t.Fatal(err)
	}

	wiretest.Golden(t, "accept_losses", data)

	if _, back, err := ownership.Decode(data); err != nil || !cmp.Equal(ownership.Command(cmd), back) {
		t.Errorf("Decode = %+v, %v, want %+v", back, err, cmd)
	}

	table := ownership.New()
	table.Level, table.Shards = ownership.LevelAccept, []ownership.Shard{{Accepted: 9}}
	table.Losses = []ownership.Loss{{Index: 8, Count: 1, Accepted: 9}}

	var b bytes.Buffer
	if _, err := table.WriteTo(&b); err != nil {
		t.Fatal(err)
	}

	wiretest.Golden(t, "snapshot_accepted", b.Bytes())

	if got, err := ownership.Read(&b); err != nil || !cmp.Equal(table.Losses, got.Losses) || !cmp.Equal(table.Shards, got.Shards) {
		t.Errorf("Read = %+v, %v, want %+v", got.Table, err, table)
	}
}
