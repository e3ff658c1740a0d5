package fsm

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
)

func TestFormerMirror(t *testing.T) {
	t.Parallel()

	owner, mirror := segue.NodeID{1}, segue.NodeID{2}
	join := func(node segue.NodeID, start uint64) ownership.Join {
		return ownership.Join{
			Node: node, Start: ownership.StorageLocal.Tag(start), Name: node.String(), Release: "1", MaxLevel: ownership.MaxLevel, Hosting: true,
		}
	}
	pair := func(session segue.SessionID, to segue.Incarnation, epoch segue.Epoch) ownership.Open {
		return ownership.Open{Session: session, From: owner, FromInc: 2, To: mirror, ToInc: to, Pair: true, Shards: []ownership.ShardEpoch{{Epoch: epoch}}}
	}

	mirrored := []ownership.Command{
		ownership.Genesis{Cluster: "x", ID: ownership.ClusterID{1}, Generation: 1, Shards: 1, Hash: ownership.ShardHash, Expect: 1},
		join(owner, 0x10), join(mirror, 0x20),
		ownership.SetLevel{Level: ownership.LevelSuspend},
		ownership.Place{Shards: []segue.ShardID{0}, Node: owner, Inc: 2},
		pair(1, 3, 5),
		ownership.Commit{Session: 1, Shards: []ownership.Tally{{}}},
	}
	suspend, restart := ownership.Suspend{Node: owner, Inc: 2}, join(mirror, 0x30)
	current := FormerMirror{Node: mirror, Inc: 3, OwnerInc: 2}

	for name, c := range map[string]struct {
		log  []ownership.Command
		want FormerMirror
	}{
		"owner stops first":     {[]ownership.Command{suspend, restart}, current},
		"mirror is fenced":      {[]ownership.Command{suspend, ownership.Fence{Node: mirror, Inc: 3}}, current},
		"mirror restarts twice": {[]ownership.Command{suspend, restart, join(mirror, 0x40)}, current},
		"mirror stops first":    {log: []ownership.Command{restart, suspend}},
		"owner resumes":         {log: []ownership.Command{suspend, restart, ownership.Resume{Node: owner, Inc: 2}, suspend}},
		"a late Open arrives":   {log: []ownership.Command{suspend, restart, pair(2, 9, 7)}},
	} {
		m := New(Hooks{})

		for i, cmd := range slices.Concat(mirrored, c.log) {
			entry, err := ownership.Encode(cmd, 1, 1)
			if err != nil {
				t.Fatal(err)
			}

			if outcome, _ := m.Apply(uint64(i+1), time.Time{}, entry).(Outcome); outcome.Result.Err() != nil {
				t.Fatalf("%s: %+v: %v", name, cmd, outcome.Result.Err())
			}

			var snapshot bytes.Buffer
			if _, err := m.Image().WriteTo(&snapshot); err != nil {
				t.Fatal(err)
			}

			m = New(Hooks{})
			if err := m.Restore(&snapshot); err != nil {
				t.Fatal(err)
			}
		}

		if got := m.FormerMirror(0); got != c.want {
			t.Errorf("%s: FormerMirror = %+v, want %+v", name, got, c.want)
		}
	}
}
