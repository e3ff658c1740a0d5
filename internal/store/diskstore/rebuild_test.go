package diskstore_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/segue-cluster/segue/internal/store/diskstore"
	"github.com/segue-cluster/segue/store"
)

const (
	pageSize       = 4096
	rebuiltRecords = 200
)

// filled returns a closed file whose B+tree has branch, leaf and overflow pages.
func filled(t *testing.T) (content []byte, ops []store.Op) {
	t.Helper()

	path := filepath.Join(t.TempDir(), "store")
	s := open(t, path, diskstore.Options{})

	ops = puts(rebuiltRecords, 300)
	ops[50].Value = bytes.Repeat([]byte{1}, 3*pageSize)

	check(t, write(t, s, ops...))
	check(t, s.Close())

	content, err := os.ReadFile(path)
	check(t, err)

	return content, ops
}

func markInto(damage *diskstore.Damage) diskstore.Marker {
	return func(d *diskstore.Damage) []store.Batch {
		*damage = *d

		return []store.Batch{{Shard: 7, Ops: []store.Op{store.Put([]byte("mark"), nil)}}}
	}
}

// wantAccounted requires that each record is intact, fails its checksum, or lies in a gap. It returns how many are not intact.
func wantAccounted(t *testing.T, s store.Store, ops []store.Op, d *diskstore.Damage) (lost int) {
	t.Helper()

	_, err := s.Get(t.Context(), 7, []byte("mark"))
	check(t, err)

	for _, op := range ops {
		value, err := s.Get(t.Context(), 0, op.Key)
		_, damaged := errors.AsType[*store.DamagedError](err)
		inGap := slices.ContainsFunc(d.Gaps, func(g diskstore.Gap) bool {
			return g.First == 0 && bytes.Compare(g.Start, op.Key) <= 0 && (g.Last > 0 || bytes.Compare(op.Key, g.End) < 0)
		})

		switch {
		case err == nil && bytes.Equal(value, op.Value):
		case damaged, errors.Is(err, store.ErrNotFound) && (inGap || d.Stale):
			lost++
		default:
			t.Fatalf("Get(%s) = %d bytes, %v, with the damage %+v", op.Key, len(value), err, d)
		}
	}

	return lost
}

func TestRebuildAccountsForEveryRecord(t *testing.T) {
	t.Parallel()

	content, ops := filled(t)
	used := len(bytes.TrimRight(content, "\x00"))
	severe := 0

	for at := 0; at < used; at += pageSize {
		var closed, running diskstore.Damage

		path := filepath.Join(t.TempDir(), "store")
		check(t, os.WriteFile(path, slices.Concat(content[:at], make([]byte, pageSize), content[at+pageSize:]), 0o600))
		check(t, diskstore.Recover(t.Context(), path, markInto(&closed)))

		if wantAccounted(t, open(t, path, diskstore.Options{}), ops, &closed) > 20 {
			severe++
		}

		path = filepath.Join(t.TempDir(), "store")
		check(t, os.WriteFile(path, content, 0o600))

		s := open(t, path, diskstore.Options{})
		zeroPage(t, path, at)
		check(t, s.Rebuild(t.Context(), markInto(&running)))

		wantAccounted(t, s, ops, &running)

		if running.Stale {
			t.Errorf("an open store lost its last commit with the page at %d", at)
		}

		check(t, write(t, s, ops...))
		check(t, s.Close())

		if lost := wantAccounted(t, open(t, path, diskstore.Options{}), ops, &running); lost > 0 {
			t.Errorf("%d records are unreadable after they were written again", lost)
		}
	}

	if severe > 3 { // the last meta page, the root, and the branch
		t.Errorf("%d pages each cost more than a leaf's records", severe)
	}
}

func TestVerifyFindsADamagedValue(t *testing.T) {
	t.Parallel()

	path := filepath.Join(t.TempDir(), "store")
	s := open(t, path, diskstore.Options{})
	check(t, write(t, s, append(puts(100, 100), store.Put(key(50), []byte("precious")))...))
	check(t, s.Verify(t.Context(), 0, func([]byte) {}))
	check(t, s.Close())

	edit(t, path, func(b []byte) []byte { return bytes.ReplaceAll(b, []byte("precious"), []byte("Precious")) })

	err := open(t, path, diskstore.Options{}).Verify(t.Context(), 0, func([]byte) {})
	if damaged, ok := errors.AsType[*store.DamagedError](err); !ok || !bytes.Equal(damaged.Key, key(50)) {
		t.Errorf("Verify = %v, want damage in %s", err, key(50))
	}
}

func zeroPage(t *testing.T, path string, at int) {
	t.Helper()

	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	check(t, err)

	_, err = f.WriteAt(make([]byte, pageSize), int64(at))
	check(t, errors.Join(err, f.Close()))
}

func TestRebuildKeepsLoggedWritesAndDamagedFiles(t *testing.T) {
	t.Parallel()

	var damage diskstore.Damage

	path := filepath.Join(t.TempDir(), "store")
	s, ops := open(t, path, diskstore.Options{}), puts(90, 10)

	for part := range slices.Chunk(ops, 30) {
		for _, op := range part {
			check(t, write(t, s, op))
		}

		check(t, s.Rebuild(t.Context(), markInto(&damage)))
	}

	if lost := wantAccounted(t, s, ops, &damage); lost > 0 {
		t.Errorf("%d records were lost", lost)
	}

	if err := s.Rebuild(t.Context(), markInto(&damage)); !errors.Is(err, store.ErrDamaged) || len(s.SetAside()) != 3 {
		t.Errorf("the fourth Rebuild = %v with the files %q, want a refusal", err, s.SetAside())
	}

	check(t, s.DeleteSetAside(t.Context()))
	check(t, s.Rebuild(t.Context(), markInto(&damage)))
}

func TestOpenStoreDoesNotReturnToAnEarlierCommit(t *testing.T) {
	t.Parallel()

	for page := range 2 {
		path := filepath.Join(t.TempDir(), "store")
		s := open(t, path, diskstore.Options{})
		check(t, write(t, s, puts(1, 10)...))
		zeroPage(t, path, page*pageSize)

		if _, err := s.Get(t.Context(), 0, key(0)); err != nil && !errors.Is(err, store.ErrDamaged) {
			t.Errorf("Get without meta page %d = %v, want the record or %v", page, err, store.ErrDamaged)
		}
	}
}

func TestRebuildFreesTheSpaceOfAnInterruptedOne(t *testing.T) {
	t.Parallel()

	path := filepath.Join(t.TempDir(), "store")
	s := open(t, path, diskstore.Options{})
	free := s.MeasureSpace().Available
	check(t, s.Close())

	check(t, os.Truncate(path, 2*free)) // a sparse file
	check(t, os.WriteFile(path+".rebuilt", []byte("left by a crash"), 0o600))

	if err := diskstore.Recover(t.Context(), path, markInto(new(diskstore.Damage))); !errors.Is(err, store.ErrFull) {
		t.Errorf("Recover = %v, want %v", err, store.ErrFull)
	}

	if _, err := os.Stat(path + ".rebuilt"); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the unfinished file still takes the space that a rebuild needs: %v", err)
	}
}

func TestDamagedRecordCountIsNotAbsence(t *testing.T) {
	t.Parallel()

	const countAt = 10 // in a page's header

	content, ops := filled(t)

	for at := 2 * pageSize; at < len(bytes.TrimRight(content, "\x00")); at += pageSize {
		if !bytes.Contains(content[at:][:pageSize], key(0)[:1]) {
			continue
		}

		damaged := slices.Clone(content)
		damaged[at+countAt] &= damaged[at+countAt] - 1

		path := filepath.Join(t.TempDir(), "store")
		check(t, os.WriteFile(path, damaged, 0o600))

		s, err := diskstore.Open(path, diskstore.Options{})
		if errors.Is(err, store.ErrDamaged) {
			continue
		}

		check(t, err)

		page, err := s.Scan(t.Context(), 0, store.Query{Limit: len(ops)})
		if err == nil && len(page.Records) < len(ops) {
			t.Errorf("Scan returned %d of %d records with a damaged page at %d", len(page.Records), len(ops), at)
		}

		if verified := s.Verify(t.Context(), 0, func([]byte) {}); (verified == nil) != (err == nil) {
			t.Errorf("Verify = %v, but Scan = %v", verified, err)
		}

		var damage diskstore.Damage

		check(t, s.Rebuild(t.Context(), markInto(&damage)))
		wantAccounted(t, s, ops, &damage)
		check(t, s.Close())
	}
}
