package fsm

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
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

// The owner has shard 0, with a mirror, and shard 1, with an open handoff.
func TestFormerMirrorOutlastsOpenHandoffs(t *testing.T) {
	t.Parallel()

	owner, mirror := segue.NodeID{1}, segue.NodeID{2}
	join := func(node segue.NodeID, start uint64) ownership.Join {
		return ownership.Join{Node: node, Start: start, Name: node.String(), Release: "1", MaxLevel: ownership.MaxLevel, Hosting: true}
	}
	open := func(session segue.SessionID, at ownership.ShardEpoch) ownership.Open {
		return ownership.Open{Session: session, From: owner, FromInc: 2, To: mirror, ToInc: 3, Pair: session == 1, Shards: []ownership.ShardEpoch{at}}
	}

	unserved, err := notes.Unserved.Of(2).Read(ownership.New()).Commands(notes.Marker{})
	if err != nil {
		t.Fatal(err)
	}

	var (
		suspend, resume = ownership.Suspend{Node: owner, Inc: 2}, ownership.Resume{Node: owner, Inc: 2}
		restart, fence  = join(mirror, 0x30), ownership.Fence{Node: owner, Inc: 2}
		abort, note     = ownership.Abort{Session: 2, Shards: []segue.ShardID{1}}, unserved[0]
		swap            = open(3, ownership.ShardEpoch{Epoch: 7})
		abortSwap       = ownership.Abort{Session: 3, Shards: []segue.ShardID{0}}
	)

	start := []ownership.Command{
		ownership.Genesis{Cluster: "x", ID: ownership.ClusterID{1}, Generation: 1, Shards: 2, Hash: ownership.ShardHash, Expect: 1},
		join(owner, 0x10), join(mirror, 0x20),
		ownership.SetLevel{Level: ownership.LevelSuspend},
		ownership.Place{Shards: []segue.ShardID{0, 1}, Node: owner, Inc: 2},
		open(1, ownership.ShardEpoch{Epoch: 5}),
		ownership.Commit{Session: 1, Shards: []ownership.Tally{{}}},
		open(2, ownership.ShardEpoch{Shard: 1, Epoch: 5}),
	}

	for name, c := range map[string]struct {
		log          []ownership.Command
		kept, proven bool // the mirror's node keeps its copy; the leader may rely on that copy
	}{
		"during a swap":            {[]ownership.Command{swap, suspend, restart}, true, true},
		"the swap is aborted":      {[]ownership.Command{swap, suspend, restart, resume, abortSwap, abort, suspend, note, fence}, true, true},
		"the handoff is aborted":   {[]ownership.Command{suspend, restart, resume, abort, suspend, note, fence}, true, true},
		"before the note":          {[]ownership.Command{suspend, restart, resume, abort, suspend}, true, false},
		"without the note":         {log: []ownership.Command{suspend, restart, resume, abort, suspend, fence}},
		"the owner served before":  {log: []ownership.Command{suspend, restart, resume, suspend, resume, abort, suspend, note}},
		"the owner serves again":   {log: []ownership.Command{suspend, restart, resume, abort, suspend, note, resume}},
		"the note comes too early": {[]ownership.Command{suspend, restart, resume, abort, note}, true, false},
	} {
		m := New(Hooks{})

		for i, cmd := range slices.Concat(start, c.log) {
			entry, err := ownership.Encode(cmd, 1, 1)
			if err != nil {
				t.Fatal(err)
			}

			if outcome, _ := m.Apply(uint64(i+1), time.Time{}, entry).(Outcome); outcome.Result.Err() != nil && !notes.Carries(cmd) {
				t.Fatalf("%s: %+v: %v", name, cmd, outcome.Result.Err())
			}
		}

		kept, proven := m.FormerMirror(0).Node == mirror, m.Table().FormerMirrorOf(0) == mirror
		if kept != c.kept || proven != c.proven {
			t.Errorf("%s: the copy is kept: %v, and proven: %v; want %v and %v", name, kept, proven, c.kept, c.proven)
		}

		var snapshot bytes.Buffer
		if _, err := m.Image().WriteTo(&snapshot); err != nil {
			t.Fatal(err)
		}

		m = New(Hooks{})
		if err := m.Restore(&snapshot); err != nil {
			t.Fatal(err)
		}

		if saved := m.Table().FormerMirrorOf(0) == mirror; saved != c.proven {
			t.Errorf("%s: a snapshot has the former mirror: %v, want %v", name, saved, c.proven)
		}
	}
}
