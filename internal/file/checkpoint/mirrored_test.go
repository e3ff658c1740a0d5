package checkpoint_test

import (
	"log/slog"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/file/checkpoint"
	"github.com/segue-cluster/segue/internal/shard/coverage"
)

// Incarnation 10 saved its mirror of a shard of another node's incarnation 7.
func TestMirrorIsPendingWhileItsOwnerHasNotServedAgain(t *testing.T) {
	t.Parallel()

	self, owner := segue.NodeID{1}, checkpoint.Owner{Node: segue.NodeID{2}, Inc: 7}
	position := coverage.Position{Epoch: 5, Writes: 3}
	former := func(_ segue.ShardID, inc segue.Incarnation) segue.Incarnation {
		return map[segue.Incarnation]segue.Incarnation{owner.Inc: 10}[inc]
	}

	for name, c := range map[string]struct {
		later    checkpoint.FormerMirror
		restored bool
	}{
		"the owner stays away": {former, true},
		"the owner resumes":    {func(segue.ShardID, segue.Incarnation) segue.Incarnation { return 0 }, false},
	} {
		path := t.TempDir()
		open := func() *checkpoint.Dir {
			d, err := checkpoint.Open(path, self, slog.New(slog.DiscardHandler))
			if err != nil {
				t.Fatal(err)
			}

			return d
		}

		saved := checkpoint.Shard{
			Processes: []checkpoint.Process{{Address: "a/b", Ver: 3, Record: []byte{1}}},
			Coverage:  &coverage.Coverage{Keys: coverage.Census{Count: 1}, Mirror: true, Position: position},
		}
		if err := open().Write(10, func(yield func(checkpoint.Shard, error) bool) { yield(saved, nil) }); err != nil {
			t.Fatal(err)
		}

		d := open()
		d.Inherit(0, []segue.Incarnation{owner.Inc}, former)
		d.Resolve(0, owner)

		if inc, shards := d.Offer(); inc != 0 || d.Standings()[0] != (coverage.Standing{Position: position, Final: true}) {
			t.Errorf("%s: Offer() = %d, %v with the standings %v; want only a final standing", name, inc, shards, d.Standings())
		}

		d.DropStaleMirrors(c.later)

		if _, found := d.Resolve(0, checkpoint.Owner{Node: self, Inc: 20}); found != c.restored {
			t.Errorf("%s: the copy is restored: %t, want %t", name, found, c.restored)
		}
	}
}

func TestShardIsWholeOnlyWithEveryRecord(t *testing.T) {
	t.Parallel()

	saved, unsaved := checkpoint.Process{Address: "a/1", Record: []byte{1}}, checkpoint.Process{Address: "a/2"}

	for name, c := range map[string]struct {
		processes       []checkpoint.Process
		complete, whole bool
	}{
		"all saved":           {[]checkpoint.Process{saved, saved}, true, true},
		"one was in a turn":   {[]checkpoint.Process{saved, unsaved}, true, false},
		"one was not written": {[]checkpoint.Process{saved}, false, false},
	} {
		s := checkpoint.Shard{Processes: c.processes, Coverage: &coverage.Coverage{Keys: coverage.Census{Count: 2}}}
		if s.Complete() != c.complete || s.Whole() != c.whole {
			t.Errorf("%s: Complete() = %t and Whole() = %t, want %t and %t", name, s.Complete(), s.Whole(), c.complete, c.whole)
		}
	}
}
