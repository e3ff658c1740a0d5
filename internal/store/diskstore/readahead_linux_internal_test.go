//go:build linux

package diskstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"
	"unsafe"

	"go.etcd.io/bbolt"
	"golang.org/x/sys/unix"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/store"
)

const coldShards, coldRecords = 4, 8000

func coldKey(i int) []byte { return fmt.Appendf(nil, "cart/%06d", i) }

func mustWrite(tb testing.TB, s *Store, shard segue.ShardID, ops ...store.Op) {
	tb.Helper()

	if err := s.Write(tb.Context(), []store.Batch{{Shard: shard, Ops: ops}}); err != nil {
		tb.Fatal(err)
	}
}

// coldStore returns a store whose leaves are scattered, and are not in the page cache unless the file system is in memory.
func coldStore(tb testing.TB) *Store {
	tb.Helper()

	s, err := Open(filepath.Join(tb.TempDir(), "store.db"), Options{})
	if err == nil {
		tb.Cleanup(func() { _ = s.Close() })
		err = s.Bind(tb.Context(), store.Cluster{Name: "shop", ID: [16]byte{1}, Shards: coldShards})
	}

	if err != nil {
		tb.Fatal(err)
	}

	order := rand.New(rand.NewPCG(1, 1)).Perm(coldRecords)

	for half := range 2 {
		for shard := range segue.ShardID(coldShards) {
			var ops []store.Op
			for _, i := range order[half*coldRecords/2:][:coldRecords/2] {
				ops = append(ops, store.Put(coldKey(i), make([]byte, 512)))
			}

			mustWrite(tb, s, shard, ops...)
		}
	}

	f, err := os.Open(s.path)
	if err == nil {
		defer f.Close()

		err = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
	}

	if err != nil {
		tb.Fatal(err)
	}

	return s
}

// cachedPages counts the pages of the file that are in the page cache.
func cachedPages(t *testing.T, s *Store) (n int) {
	t.Helper()

	err := s.db.View(func(tx *bbolt.Tx) error {
		file := mapping(tx)
		cached := make([]byte, len(file)/os.Getpagesize()+1)

		_, _, errno := unix.Syscall(unix.SYS_MINCORE,
			uintptr(unsafe.Pointer(&file[0])), uintptr(len(file)), uintptr(unsafe.Pointer(&cached[0]))) // unix lacks Mincore
		if errno != 0 {
			return errno
		}

		for _, flags := range cached {
			n += int(flags&1) * os.Getpagesize() / pageSize
		}

		return nil
	})
	if err != nil {
		t.Fatal(err)
	}

	return n
}

func awaitCached(t *testing.T, s *Store, want int) {
	t.Helper()

	for deadline := time.Now().Add(20 * time.Second); cachedPages(t, s) < want; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%d pages are cached, want at least %d", cachedPages(t, s), want)
		}
	}
}

func TestRangeReadsAhead(t *testing.T) {
	t.Parallel()

	s := coldStore(t)

	if _, err := s.Scan(t.Context(), 1, store.Query{Limit: readAheadAfter + 1}); err != nil {
		t.Fatal(err)
	}

	awaitCached(t, s, readAheadAfter) // a leaf has several records
}

func TestFoldReadsAhead(t *testing.T) {
	t.Parallel()

	const changed, apart = 200, 20 // no two are in one leaf

	s, changes := coldStore(t), newOverlay()
	for i := range changed {
		changes.ReplaceOrInsert(&change{key: storedKey(2, coldKey(i*apart)), seq: 1})
	}

	_ = s.db.View(func(tx *bbolt.Tx) error {
		snapshot{records: tx.Bucket([]byte(bucketRecords)), changes: changes, next: 1}.requestChanged()

		return nil
	})

	awaitCached(t, s, changed)
}

func TestCycleOfBranchPagesIsDamage(t *testing.T) {
	t.Parallel()

	s := coldStore(t)

	f, err := os.OpenFile(s.path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()

	// A child of the root gets the root as its second or a later child.
	err = s.db.View(func(tx *bbolt.Tx) error {
		root, file := uint64(tx.Bucket([]byte(bucketRecords)).Root()), mapping(tx)
		key := storedKey(1, coldKey(coldRecords/2))
		id := childID(file[root*pageSize:], childAt(file[root*pageSize:], key))
		element := pageHeader + max(childAt(file[id*pageSize:], key), 1)*branchElement

		_, err := f.WriteAt(binary.NativeEndian.AppendUint64(nil, root), int64(id*pageSize)+int64(element)+8)

		return err
	})
	if err != nil {
		t.Fatal(err)
	}

	visited := 0

	err = s.Verify(t.Context(), 1, func([]byte) {
		visited++
		if visited > coldRecords {
			t.Fatal("the check visits records again")
		}
	})
	if !errors.Is(err, store.ErrDamaged) {
		t.Errorf("Verify = %v, want %v", err, store.ErrDamaged)
	}

	deletion := store.Batch{Shard: 1, Ops: []store.Op{store.DeleteRange([]byte("a"), []byte("z"))}}
	if err := s.Write(t.Context(), []store.Batch{deletion}); !errors.Is(err, store.ErrDamaged) {
		t.Errorf("Write = %v, want %v", err, store.ErrDamaged)
	}
}

func BenchmarkColdDeletion(b *testing.B) {
	for range b.N {
		b.StopTimer()
		s := coldStore(b)
		b.StartTimer()

		mustWrite(b, s, 1, store.DeleteRange([]byte("a"), []byte("z")))
	}
}
