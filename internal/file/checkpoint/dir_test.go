package checkpoint_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/file/checkpoint"
	"github.com/segue-cluster/segue/internal/shard/disposal"
)

// A node regains one of two shards and stops again. Its next start restores both.
func TestDirKeepsPartlyRestoredCheckpoint(t *testing.T) {
	t.Parallel()

	path, self := t.TempDir(), segue.NodeID{1}

	open := func() *checkpoint.Dir {
		d, err := checkpoint.Open(path, self, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}

		return d
	}
	write := func(d *checkpoint.Dir, inc segue.Incarnation, ids ...segue.ShardID) {
		err := d.Seal()
		if err == nil {
			err = d.Write(inc, func(yield func(checkpoint.Shard, error) bool) {
				for _, id := range ids {
					yield(checkpoint.Shard{ID: id, Processes: []checkpoint.Process{{Address: "a/b", Ver: uint64(inc)}}}, nil)
				}
			})
		}

		if err != nil {
			t.Fatal(err)
		}
	}
	resolve := func(d *checkpoint.Dir, id segue.ShardID, owner segue.Incarnation) (checkpoint.Shard, bool) {
		return d.Resolve(id, checkpoint.Owner{Node: self, Inc: owner})
	}

	write(open(), 10, 0, 1)

	d := open()
	resolve(d, 1, 20)
	write(d, 20, 1)

	d = open()
	resolve(d, 0, 10)
	resolve(d, 1, 20)

	for i, want := range []segue.Incarnation{10, 20} {
		id := segue.ShardID(i)
		if inc, ids := d.Offer(); inc != want || !slices.Equal(ids, []segue.ShardID{id}) {
			t.Fatalf("Offer() = %d, %v, want %d, [%d]", inc, ids, want, id)
		}

		if s, found := resolve(d, id, 30); !found || s.Processes[0].Ver != uint64(want) {
			t.Errorf("Resolve(%d) = %+v, %v, want the copy of incarnation %d", id, s, found, want)
		}
	}

	write(d, 30)

	used := open().Used()
	if len(used) != 2 {
		t.Fatalf("Used() = %+v after a restart, want both files", used)
	}

	for _, u := range used {
		d.Delete(u, disposal.Judge(disposal.Evidence{Successor: disposal.Successor{Admitted: true}}))
	}

	if left, err := os.ReadDir(path); err != nil || len(left) > 0 {
		t.Errorf("after all was restored: files %v, %v, want none", left, err)
	}
}

// Incarnation 10 wrote the checkpoint, 20 was killed during its restore, and 25 has served.
func TestInheritOnlyFromOwnersThatNeverServed(t *testing.T) {
	t.Parallel()

	path, self := t.TempDir(), segue.NodeID{1}
	open := func() *checkpoint.Dir {
		d, err := checkpoint.Open(path, self, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}

		return d
	}

	open().Write(10, func(yield func(checkpoint.Shard, error) bool) { yield(checkpoint.Shard{}, nil) })
	open().BeginRestore(20)
	open().BeginRestore(25)
	open().EndRestore(25)

	for _, c := range []struct {
		owners []segue.Incarnation
		want   segue.Incarnation
	}{
		{[]segue.Incarnation{20, 10}, 20},
		{[]segue.Incarnation{25, 20, 10}, 10},
		{[]segue.Incarnation{20, 15, 10}, 10}, // 15 is an incarnation of another node
		{[]segue.Incarnation{20, 0}, 10},      // 0 is an unknown owner
	} {
		d := open()
		d.Inherit(0, c.owners, func(segue.ShardID, segue.Incarnation) segue.Incarnation { return 0 })

		if got, _ := d.Offer(); got != c.want {
			t.Errorf("after the owners %v, the shard is offered for incarnation %d, want %d", c.owners, got, c.want)
		}
	}
}

// After an I/O error the file may be intact. It is neither set aside, nor is its removal advised.
func TestInaccessibleCheckpointIsKept(t *testing.T) {
	t.Parallel()

	for name, create := range map[string]func(path string) error{ // unlike a file mode, these also stop root
		"open fails": func(path string) error { return os.Symlink(path, path) },
		"read fails": func(path string) error { return os.Mkdir(path, 0o700) },
	} {
		path := filepath.Join(t.TempDir(), "checkpoint")
		if err := create(path); err != nil {
			t.Fatal(err)
		}

		_, err := checkpoint.Open(filepath.Dir(path), segue.NodeID{1}, slog.New(slog.DiscardHandler))
		if err == nil || strings.Contains(err.Error(), "remove") || !strings.Contains(err.Error(), "keep the file") {
			t.Errorf("%s: Open() = %v, want the advice to keep the file", name, err)
		}

		if _, err := os.Lstat(path); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
