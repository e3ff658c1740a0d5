// Package diskstore is the embedded [store.Store]: one bbolt file on the node's own disk.
//
// A store that takes many small writes appends them to a log, in two files beside the bbolt file, and folds
// (merges) them into the bbolt file in the background. Close removes the log. After a crash, all three files are
// needed to recover the data. A file that is mostly free is replaced by a copy of its records.
//
// The store reads through a memory mapping, so its cache is the kernel's page cache. Canceling a context does not
// interrupt a call that is blocked in disk I/O.
package diskstore

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"

	"github.com/segue-cluster/segue/internal/file/flock"
	"github.com/segue-cluster/segue/store"
)

// maxSyncedFreePages bounds the list of free pages that a commit writes. A longer list is left
// out, and an Open after a crash rebuilds it by reading the whole file.
const maxSyncedFreePages = 4096

// Options are the settings of [Open].
type Options struct {
	// MaxBytes limits the size of the file; a Write beyond it fails with [store.ErrFull].
	// Zero means no limit. A store with a limit starts no log.
	MaxBytes int

	// Salvage opens an existing file for reading only, even if its last commit or its log is
	// damaged. Reads may then miss the newest writes.
	Salvage bool

	// NoSync skips the syncs of writes. It is for simulations, in which no machine loses power.
	NoSync bool
}

// A Store is an open file. One process at a time can open it.
type Store struct {
	path   string
	db     *bbolt.DB
	file   flock.File
	writer chan struct{} // write lock; a channel, so that a context can cancel the wait
	bound  store.Cluster // guarded by writer
	log    writeLog      // guarded by writer
	closed bool          // guarded by writer

	maxBytes int
	renamed  bool // see [Store.syncRename]; used like db
	shrinker shrinker

	readDevice func(extent) ([]byte, error) // bypasses the page cache; nil if the store does not compare with the device

	swap sync.RWMutex               // excludes readers while db is replaced
	last atomic.Pointer[lastCommit] // of db

	changes atomic.Pointer[overlay] // includes every change that is logged but not yet folded
	space   spaceMeter
}

// A lastCommit identifies the newest version of the B+tree.
type lastCommit struct {
	id   int
	root uint64
}

var errWentBack = fmt.Errorf("%w: the meta page of the last commit is unreadable", store.ErrDamaged)

// check refuses a transaction that bbolt has begun from the commit before c, as it does if the meta page of c is damaged.
// A reader must obtain c before its transaction.
func (c *lastCommit) check(tx *bbolt.Tx) error {
	if tx.ID() < c.id || (tx.Writable() && tx.ID() == c.id) {
		return errWentBack
	}

	return nil
}

var _ store.Store = (*Store)(nil)

// Shared implements [store.Store]. It returns false.
func (*Store) Shared() bool { return false }

// String returns the path of the file.
func (s *Store) String() string { return s.path }

// Close implements [store.Store].
func (s *Store) Close() error {
	s.shrinker.stop()

	s.writer <- struct{}{}
	defer func() { <-s.writer }()

	s.closed = true
	err := s.closeLog()

	if s.db.NoFreelistSync {
		// An empty commit stores the list of free pages. A failure is harmless: the next Open rebuilds the list.
		_ = s.commit(math.MaxInt, func(*bbolt.Tx) error { return nil })
	}

	return classify(s.path, errors.Join(err, s.closeFile()))
}

func (s *Store) closeFile() error {
	if s.db.IsReadOnly() {
		s.file.Unlock()
	}

	return s.db.Close()
}

// view runs f in a read transaction. The caller holds s.swap.
func (s *Store) view(ctx context.Context, f func(tx *bbolt.Tx) error) error {
	if err := ctx.Err(); err != nil {
		return classify(s.path, err)
	}

	return classify(s.path, s.viewLast(f))
}

// viewLast runs f on the last commit. The caller holds s.swap or s.writer.
func (s *Store) viewLast(f func(tx *bbolt.Tx) error) error {
	last := s.last.Load()

	return guarded(func() error {
		return s.db.View(func(tx *bbolt.Tx) error {
			if err := last.check(tx); err != nil {
				return err
			}

			return f(tx)
		})
	})
}

// update folds the log and runs f in one write transaction, which it syncs.
func (s *Store) update(ctx context.Context, f func(tx *bbolt.Tx) error) error {
	return s.exclusive(ctx, func() error { return s.commitAll(f) })
}

// exclusive runs f as the only writer.
func (s *Store) exclusive(ctx context.Context, f func() error) error {
	select {
	case s.writer <- struct{}{}:
		defer func() { <-s.writer }()
	case <-ctx.Done():
	}

	if err := ctx.Err(); err != nil {
		return classify(s.path, err)
	}

	return classify(s.path, f())
}

// commit runs f in a write transaction, and stores the list of free pages if it has at most maxFree entries. It
// avoids DB.Update, which after a panic may reread the file in a goroutine that [guarded] does not cover.
func (s *Store) commit(maxFree int, f func(tx *bbolt.Tx) error) error {
	if err := s.syncRename(); err != nil {
		return err
	}

	stats := s.db.Stats()
	s.db.NoFreelistSync = stats.FreePageN+stats.PendingPageN > maxFree

	return guarded(func() error {
		tx, err := s.db.Begin(true)
		if err != nil {
			return err
		}

		defer func() { _ = tx.Rollback() }() // fails only if the transaction has ended

		if err := s.last.Load().check(tx); err != nil {
			return err
		}

		if err := f(tx); err != nil {
			return err
		}

		tx.OnCommit(s.committed)

		return tx.Commit()
	})
}

// guarded runs f, and turns the panics and memory faults that a damaged page causes in bbolt into errors.
func guarded(f func() error) (err error) {
	before := debug.SetPanicOnFault(true)

	defer func() {
		debug.SetPanicOnFault(before)

		if r := recover(); r != nil {
			err = fmt.Errorf("%w: unreadable page: %v", store.ErrDamaged, r)
		}
	}()

	return f()
}

// classify adds the path to an error, and wraps it in the matching error of package store if necessary.
func classify(path string, err error) error {
	is := func(conditions ...error) bool {
		return slices.ContainsFunc(conditions, func(c error) bool { return errors.Is(err, c) })
	}

	switch {
	case err == nil, is(store.ErrNotFound):
		return err
	case is(store.ErrDamaged, store.ErrStaleToken, store.ErrSuperseded, store.ErrMismatch, store.ErrFormat, store.ErrInvalid):
		return fmt.Errorf("%s: %w", path, err)
	case is(syscall.ENOSPC, syscall.EDQUOT, syscall.EFBIG, berrors.ErrMaxSizeReached):
		return fmt.Errorf("%s: %w: %w", path, store.ErrFull, err)
	case is(berrors.ErrInvalid, berrors.ErrChecksum, berrors.ErrVersionMismatch, berrors.ErrIncompatibleValue):
		return fmt.Errorf("%s: %w: %w", path, store.ErrDamaged, err)
	case is(berrors.ErrTimeout):
		return fmt.Errorf("%s: %w: another process has opened it", path, store.ErrUnavailable)
	}

	return fmt.Errorf("%s: %w: %w", path, store.ErrUnavailable, err)
}
