package diskstore

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft-wal/types"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/storetest"
)

const testSegment = 2 << 10

// openEager opens a store that starts its log at once and folds it often.
func openEager(path string, opts Options) (*Store, error) {
	s, err := Open(path, opts)
	if err == nil {
		s.log.after, s.log.segmentBytes = 0, testSegment
	}

	return s, err
}

func must(t *testing.T, err error) {
	t.Helper()

	if err != nil {
		t.Fatal(err)
	}
}

// files are the contents of a store's files, by the suffix of their names.
type files map[string][]byte

// A subject is a store with a log, and the records that it has acknowledged.
type subject struct {
	*Store

	t      *testing.T
	want   map[string]string
	writes int
}

func newSubject(t *testing.T) *subject {
	t.Helper()

	s, err := openEager(filepath.Join(t.TempDir(), "store"), Options{})
	must(t, err)
	t.Cleanup(func() { s.Close() })
	must(t, s.Bind(t.Context(), store.Cluster{Name: "shop", ID: [16]byte{1}, Shards: 1}))

	return &subject{Store: s, t: t, want: map[string]string{}}
}

// step writes two records and deletes a range.
func (s *subject) step() error {
	s.writes++
	a := fmt.Sprint("a", s.writes%7)
	b := fmt.Sprint("b", s.writes)
	gone := fmt.Sprint("b", s.writes-3)
	value := fmt.Sprintf("value %060d", s.writes)

	err := s.Write(s.t.Context(), []store.Batch{{Ops: []store.Op{
		store.Put([]byte(a), []byte(value)), store.Put([]byte(b), []byte(value)), store.DeleteRange([]byte(gone), []byte(gone+"\x00")),
	}}})
	if err == nil {
		s.want[a], s.want[b] = value, value
		delete(s.want, gone)
	}

	return err
}

func (s *subject) steps(n int) {
	s.t.Helper()

	for range n {
		must(s.t, s.step())
	}
}

// crash returns what a killed process would leave once the running fold has ended.
func (s *subject) crash() files {
	s.t.Helper()

	if s.log.folded != nil {
		s.log.folded <- <-s.log.folded
	}

	image := files{}

	for _, suffix := range []string{"", ".log0", ".log1"} {
		b, err := os.ReadFile(s.path + suffix)
		must(s.t, err)

		image[suffix] = b
	}

	return image
}

func (f files) with(suffix string, content []byte) files {
	changed := maps.Clone(f)
	changed[suffix] = content
	if content == nil {
		delete(changed, suffix)
	}

	return changed
}

func (f files) open(t *testing.T, dir string, opts Options) (*Store, error) {
	t.Helper()

	path := filepath.Join(dir, "recovered")
	for suffix, content := range f {
		must(t, os.WriteFile(path+suffix, content, 0o600))
	}

	s, err := openEager(path, opts)
	if err == nil {
		s.db.NoSync = true
	}

	return s, err
}

// records recovers the files in a new directory.
func (f files) records(t *testing.T, opts Options) (map[string]string, error) {
	t.Helper()

	s, err := f.open(t, t.TempDir(), opts)
	if err != nil {
		return nil, err
	}
	defer s.Close()

	return contents(t, s), nil
}

func contents(t *testing.T, s *Store) map[string]string {
	t.Helper()

	got := map[string]string{}

	for r, err := range store.All(t.Context(), s, 0, store.Query{}) {
		must(t, err)

		got[string(r.Key)] = string(r.Value)
	}

	return got
}

func (f files) expect(t *testing.T, when string, wants ...map[string]string) {
	t.Helper()

	got, err := f.records(t, Options{})
	for _, want := range wants {
		if err == nil && maps.Equal(got, want) {
			return
		}
	}

	t.Fatalf("%s: recovered %v, %v, want one of %v", when, got, err, wants)
}

func TestConformanceWithLog(t *testing.T) {
	storetest.Run(t, func(t *testing.T) storetest.Backend {
		t.Helper()

		path := filepath.Join(t.TempDir(), "store")

		return storetest.Backend{
			Open: func() (store.Store, error) { return openEager(path, Options{}) },
			Damage: func(_ segue.ShardID, r store.Record) {
				b, err := os.ReadFile(path)
				must(t, errors.Join(err, os.WriteFile(path, bytes.ReplaceAll(b, r.Value, bytes.ToUpper(r.Value)), 0o600)))
			},
		}
	})
}

// A crash within a fold leaves the former state of the bbolt file, with the newer log.
func TestCrashAtEachWrite(t *testing.T) {
	s, folds := newSubject(t), 0
	s.steps(1)

	before := s.crash()

	for i := range 20 {
		s.steps(1)

		after := s.crash()
		after.expect(t, fmt.Sprint("write ", i), s.want)

		if !bytes.Equal(before[""], after[""]) {
			folds++

			after.with("", append(bytes.Clone(before[""][:2*pageSize]), after[""][2*pageSize:]...)).expect(t, fmt.Sprint("fold at write ", i), s.want)
		}

		before = after
	}

	if folds < 3 || folds > 10 {
		t.Errorf("%d of 20 writes changed the bbolt file, want some but at most half", folds)
	}
}

// Any part of an unsynced entry may reach the disk, in a new file or over an older segment.
func TestTornEntry(t *testing.T) {
	s, r := newSubject(t), rand.New(rand.NewPCG(1, 2))
	s.steps(1)

	for i := range 14 {
		before, former := s.crash(), maps.Clone(s.want)
		s.steps(1)

		after := s.crash()
		suffix := fmt.Sprint(".log", s.log.active)
		end := int(s.log.files[s.log.active].end)
		copy(after[suffix], before[suffix][:headerBytes]) // the header changes only after the sync
		old := append(before[suffix], make([]byte, end)...)[:max(end, len(before[suffix]))]

		for range 4 {
			torn := bytes.Clone(old)

			for at := 0; at < end; at += 128 {
				if r.IntN(3) > 0 {
					copy(torn[at:], after[suffix][at:min(at+128, end)])
				}
			}

			after.with(suffix, torn).expect(t, fmt.Sprint("write ", i), former, s.want)
		}

		after.with(suffix, after[suffix][:end-9]).expect(t, fmt.Sprint("cut write ", i), former)
	}
}

func TestDamagedLogIsRefused(t *testing.T) {
	s := newSubject(t)
	s.steps(16)

	image := s.crash()
	dir := t.TempDir()
	refused := 0
	suffix := fmt.Sprint(".log", s.log.active)
	image[suffix] = bytes.TrimRight(image[suffix], "\x00") // without the space ahead of the entries
	image[suffix] = append(image[suffix], make([]byte, markSize)...)

	recovered, err := image.open(t, dir, Options{Salvage: true})
	must(t, err)
	must(t, recovered.Close())

	for at := range image[suffix] {
		damaged := bytes.Clone(image[suffix])
		damaged[at] ^= 0x10
		must(t, os.WriteFile(recovered.path+suffix, damaged, 0o600))

		switch _, next, err := replay(recovered.path, logMark{id: s.log.mark.id, next: s.log.first}); {
		case errors.Is(err, store.ErrDamaged):
			refused++
		case err != nil || next != s.log.mark.next:
			t.Fatalf("byte %d: replay ends at entry %d with %v, want %d or damage", at, next, err, s.log.mark.next)
		}
	}

	if refused == 0 {
		t.Error("no damage was noticed")
	}

	last := image.with(suffix, bytes.ReplaceAll(image[suffix], fmt.Appendf(nil, "%060d", s.writes), make([]byte, 60)))

	for name, f := range map[string]files{"last entry": last, "missing file": image.with(suffix, nil)} {
		if _, err := f.records(t, Options{}); !errors.Is(err, store.ErrDamaged) {
			t.Errorf("%s: Open = %v, want %v", name, err, store.ErrDamaged)
		}

		if got, err := f.records(t, Options{Salvage: true}); err != nil || len(got) == 0 {
			t.Errorf("%s: salvaged %d records, %v, want the older ones", name, len(got), err)
		}
	}
}

func TestCrashAfterRecovery(t *testing.T) {
	s := newSubject(t)

	for i := range 6 {
		s.steps(1 + i)

		next, err := s.crash().open(t, t.TempDir(), Options{})
		must(t, errors.Join(err, s.Close()))
		must(t, next.Bind(t.Context(), s.bound))

		s.Store = next
		if !maps.Equal(contents(t, next), s.want) {
			t.Fatalf("recovery %d: got %v, want %v", i, contents(t, next), s.want)
		}
	}

	must(t, s.Close())
}

type failingFile struct {
	types.WritableFile

	fail *atomic.Bool
}

func (f failingFile) Sync() error {
	if f.fail.Load() {
		return syscall.ENOSPC
	}

	return f.WritableFile.Sync()
}

// An entry whose sync has failed is intact in the file, and must not return over later writes.
func TestFailingLog(t *testing.T) {
	var fail atomic.Bool

	s := newSubject(t)
	s.log.open = func(path string) (types.WritableFile, error) {
		if fail.Load() {
			return nil, syscall.ENOSPC
		}

		f, err := Options{}.openLogFile(path)

		return failingFile{f, &fail}, err
	}

	fail.Store(true)
	s.steps(2)

	for i := range 12 {
		fail.Store(i%3 == 2)
		s.steps(2)
		s.crash().expect(t, fmt.Sprint("round ", i), s.want)
	}
}

func TestFailingFold(t *testing.T) {
	s := newSubject(t)
	s.steps(2)
	s.crash()
	s.db.MaxSize = 1 // the file cannot grow

	var err error

	for i := 0; err == nil; i++ {
		key, value := fmt.Sprint("c", i), bytes.Repeat([]byte{'x'}, 1000)
		err = s.Write(t.Context(), []store.Batch{{Ops: []store.Op{store.Put([]byte(key), value)}}})
		if err == nil {
			s.want[key] = string(value)
		}

		if held := s.changes.Load().Len(); held > 20 || i > 1000 {
			t.Fatalf("after %d writes, %d changes are in memory", i, held)
		}
	}

	if !errors.Is(err, store.ErrFull) || !errors.Is(s.step(), store.ErrFull) {
		t.Fatalf("Write = %v, want %v twice", err, store.ErrFull)
	}

	if got := contents(t, s.Store); !maps.Equal(got, s.want) {
		t.Errorf("a full store has %d records, want the %d acknowledged ones", len(got), len(s.want))
	}

	s.crash().expect(t, "full", s.want)
	s.db.MaxSize = 0
	s.steps(3)
	s.crash().expect(t, "with space", s.want)
}

// Each step gives two records the same value, so a scan that mixes two states shows.
func TestScanIsConsistentDuringFolds(t *testing.T) {
	s, done := newSubject(t), make(chan error)
	s.db.NoSync, s.log.entryBytes = true, testSegment

	go func() {
		var err error

		for i := 0; i < 300 && err == nil; i++ {
			value := make([]byte, 100+i%10/9*testSegment) // every tenth bypasses the log
			value[0] = byte(i)
			err = s.Write(t.Context(), []store.Batch{{Ops: []store.Op{store.Put([]byte("all"), value), store.DeletePrefix([]byte("n")), store.Put([]byte{'n', byte(i)}, nil)}}})
		}

		done <- err
	}()

	for {
		page, err := s.Scan(t.Context(), 0, store.Query{})
		if r := page.Records; err != nil || (len(r) > 0 && (len(r) != 2 || r[0].Value[0] != r[1].Key[1])) {
			t.Errorf("Scan = %d records, %v, want two of the same write", len(r), err)
			must(t, <-done)

			return
		}

		select {
		case err := <-done:
			must(t, err)

			return
		default:
		}
	}
}

func TestCloseLeavesOnePlainFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSubject(t)
		s.steps(12)
		must(t, s.Close())

		if left, err := filepath.Glob(s.path + "*"); err != nil || len(left) != 1 {
			t.Errorf("Close left %v, %v, want one file", left, err)
		}

		b, err := os.ReadFile(s.path)
		must(t, err)
		files{"": b}.expect(t, "closed", s.want)
	})
}
