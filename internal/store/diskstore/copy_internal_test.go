package diskstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/storetest"
)

// A copying store makes a new file for each write.
type copying struct{ *Store }

func (c copying) Write(ctx context.Context, batches []store.Batch) error {
	return c.WriteToCopy(ctx, batches)
}

func TestConformanceOfWritesToACopy(t *testing.T) {
	storetest.Run(t, func(t *testing.T) storetest.Backend {
		t.Helper()

		path := filepath.Join(t.TempDir(), "store")

		return storetest.Backend{
			Open: func() (store.Store, error) {
				s, err := Open(path, Options{})

				return copying{s}, err
			},
			Damage: func(_ segue.ShardID, r store.Record) {
				b, err := os.ReadFile(path)
				must(t, errors.Join(err, os.WriteFile(path, bytes.ReplaceAll(b, r.Value, bytes.ToUpper(r.Value)), 0o600)))
			},
		}
	})
}

// ballast writes some MiB to shard 1, which the subject's checks ignore.
func (s *subject) ballast(mib int) {
	s.t.Helper()

	var ops []store.Op
	for i := range mib << 4 {
		ops = append(ops, store.Put(fmt.Appendf(nil, "%06d", i), make([]byte, 64<<10)))
	}

	must(s.t, s.Write(s.t.Context(), []store.Batch{{Shard: 1, Ops: ops}}))
}

func clearBallast() []store.Batch {
	return []store.Batch{{Shard: 1, Ops: []store.Op{store.DeletePrefix(nil)}}}
}

func (s *subject) inode() os.FileInfo {
	s.t.Helper()

	info, err := os.Stat(s.path)
	must(s.t, err)

	return info
}

// The old and the new file continue the same log, so a crash may leave either.
func TestEmptiedStoreGetsANewFile(t *testing.T) {
	s := newSubject(t)
	s.ballast(2 * copyBytes >> 20)
	s.steps(9)

	if s.HoldsLittleBesides(t.Context(), nil) || !s.HoldsLittleBesides(t.Context(), []segue.ShardID{1}) {
		t.Error("HoldsLittleBesides does not tell the ballast from the rest")
	}

	before, former := s.crash(), maps.Clone(s.want)
	ops := []store.Op{store.DeletePrefix([]byte("a")), store.Put([]byte("a1"), []byte("again"))}
	must(t, s.WriteToCopy(t.Context(), append(clearBallast(), store.Batch{Ops: ops})))

	maps.DeleteFunc(s.want, func(key, _ string) bool { return strings.HasPrefix(key, "a") })
	s.want["a1"] = "again"

	after := s.crash()
	after.expect(t, "after the rename", s.want)
	after.with("", before[""]).with(".copy", after[""]).expect(t, "before the rename", former)

	if page, err := s.Scan(t.Context(), 1, store.Query{}); err != nil || len(page.Records) > 0 || s.Size() > 1<<20 {
		t.Errorf("%d records of the ballast are left in %d bytes, %v", len(page.Records), s.Size(), err)
	}

	for i := range 12 {
		s.steps(1)
		s.crash().expect(t, fmt.Sprint("write ", i), s.want)
	}

	if _, err := Open(s.path, Options{}); !errors.Is(err, store.ErrUnavailable) {
		t.Errorf("a second Open of the new file = %v, want %v", err, store.ErrUnavailable)
	}
}

func TestDeletionWithoutACopy(t *testing.T) {
	for name, obstruct := range map[string]func(*subject){
		"no space":    func(s *subject) { s.space.volume = func() (free, total int64) { return 1 << 20, 1 << 30 } },
		"failed copy": func(s *subject) { must(t, os.MkdirAll(filepath.Join(copyPath(s.path), "in the way"), 0o700)) },
		"symbolic link": func(s *subject) {
			must(t, errors.Join(os.Rename(s.path, s.path+".real"), os.Symlink(s.path+".real", s.path)))
		},
	} {
		s := newSubject(t)
		s.ballast(1)
		s.steps(5)
		obstruct(s)

		before := s.inode()
		must(t, s.WriteToCopy(t.Context(), clearBallast()))

		page, err := s.Scan(t.Context(), 1, store.Query{})
		if err != nil || len(page.Records) > 0 || !os.SameFile(before, s.inode()) {
			t.Errorf("%s: %d records are left, %v; want none, in the same file", name, len(page.Records), err)
		}

		s.crash().expect(t, name, s.want)
	}
}

// A copy without a damaged key would report its record as absent.
func TestDamagedKeyIsNotCopiedAway(t *testing.T) {
	s := newSubject(t)
	s.ballast(1)
	must(t, s.Write(t.Context(), []store.Batch{{Ops: []store.Op{store.Put([]byte("victim"), make([]byte, entryBytes))}}}))

	f, err := os.OpenFile(s.path, os.O_RDWR, 0)
	must(t, err)

	content, err := os.ReadFile(s.path)
	must(t, err)

	for at := range content {
		if bytes.HasPrefix(content[at:], []byte("victim")) {
			_, err = f.WriteAt([]byte("vixtim"), int64(at))
			must(t, err)
		}
	}

	must(t, errors.Join(f.Close(), s.WriteToCopy(t.Context(), clearBallast())))

	if _, err := s.Get(t.Context(), 0, []byte("victim")); !errors.Is(err, store.ErrDamaged) {
		t.Errorf("Get = %v, want %v", err, store.ErrDamaged)
	}
}

// A fold that fails while another operation waits for it must still be repeated.
func TestFailedFoldIsNotForgotten(t *testing.T) {
	s := newSubject(t)
	s.steps(2)
	s.crash()
	s.db.MaxSize = 1 // the file cannot grow

	put := func(key string) {
		s.want[key] = strings.Repeat("x", 100*testSegment)
		must(t, s.Write(t.Context(), []store.Batch{{Ops: []store.Op{store.Put([]byte(key), []byte(s.want[key]))}}}))
	}

	put("c")
	put("d") // begins to fold c

	if err := s.log.awaitFold(); err == nil {
		t.Fatal("the fold has not failed")
	}

	s.db.MaxSize = 0

	put("e")
	put("f")
	s.crash().expect(t, "with space", s.want)
}

func TestFreedSpaceReturnsToTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSubject(t)
		s.ballast(minWaste>>20 + 4)
		s.steps(3)

		s.log.entryBytes = testSegment // so that the deletion bypasses the log
		must(t, s.Write(t.Context(), clearBallast()))

		for range 2 * shrinkWait / time.Second {
			s.steps(1)
			time.Sleep(time.Second) // simulated time, in which shrinkWait passes
		}

		if s.Size() > 1<<20 {
			t.Errorf("the store still takes %d bytes", s.Size())
		}

		s.crash().expect(t, "after the copy", s.want)
		must(t, s.Close())
	})
}

func TestCommitOutdatesACopy(t *testing.T) {
	s := newSubject(t)
	s.steps(3)
	s.crash()

	c, err := s.copyFile(t.Context(), keptSpans(nil), 0)
	must(t, err)

	defer c.discard()

	s.steps(12)
	must(t, s.log.awaitFold())

	if err := s.adopt(c, s.changes.Load()); !errors.Is(err, errOutdated) {
		t.Errorf("adopt = %v, want %v", err, errOutdated)
	}

	s.crash().expect(t, "after the refusal", s.want)
}

func TestArrivingShardIsStoredDensely(t *testing.T) {
	const records, size = 2000, 500

	used := func(key func(i int) int) int64 {
		s := newSubject(t)

		var ops []store.Op
		for i := range records {
			ops = append(ops, store.Put(fmt.Appendf(nil, "%06d", key(i)), make([]byte, size)))
		}

		must(t, s.Write(t.Context(), []store.Batch{{Ops: ops}}))

		used, _ := s.space.wasteful()

		return used
	}

	if sorted, other := used(func(i int) int { return i }), used(func(i int) int { return records - i }); sorted > other*2/3 {
		t.Errorf("records in key order take %d bytes, and others %d", sorted, other)
	}
}
