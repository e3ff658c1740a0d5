package consensus

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"

	"github.com/hashicorp/raft"
)

// reconcile checks that the log and the snapshots together cover the whole history, and cleans up after a
// bootstrap or snapshot installation that a crash interrupted.
func (s *Store) reconcile(logger *slog.Logger) error {
	first, last, err := s.disk.bounds()
	if err != nil {
		return err
	}

	newest, found, err := s.snaps.newest(logger)

	switch {
	case err != nil:
		return err
	case newest == nil && found > 0:
		return s.lacksSnapshot("none of its %d snapshots is readable", found)
	case newest == nil && first > 1:
		return s.lacksSnapshot("the log begins with entry %d, and the snapshot of earlier entries is missing", first)
	case newest != nil && first > newest.Index+1:
		return s.lacksSnapshot("the log begins with entry %d, but the last readable snapshot ends with entry %d", first, newest.Index)
	case newest == nil && first == 0:
		return s.undoBootstrap()
	}

	if newest == nil || last == 0 || first > newest.Index {
		return nil
	}

	return s.dropReplaced(Position{Term: newest.Term, Index: newest.Index}, first, last)
}

// lacksSnapshot returns the error for a history that the usable snapshots do not cover. Raft's store skips a snapshot
// after any error, so that is damage only if all files can be read.
func (s *Store) lacksSnapshot(format string, args ...any) error {
	snapshots := os.DirFS(s.snaps.dir)

	err := fs.WalkDir(snapshots, ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			_, err = fs.ReadFile(snapshots, path)
		}

		return err
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read the snapshots in %s: %w", s.snaps.dir, err)
	}

	return damaged(s.disk.path, format, args...)
}

// dropReplaced deletes the entries that a snapshot from a leader replaces, if a crash left them
// behind. They either end before the snapshot, so that the next entry would leave a gap, or
// diverge from it, and must never be replicated.
func (s *Store) dropReplaced(snapshot Position, first, last uint64) error {
	if last < snapshot.Index {
		return s.disk.DeleteRange(first, last)
	}

	var atSnapshot, atEnd raft.Log

	err := errors.Join(s.disk.GetLog(snapshot.Index, &atSnapshot), s.disk.GetLog(last, &atEnd))

	switch {
	case err != nil || atSnapshot.Term == snapshot.Term:
		return err
	case atEnd.Term < snapshot.Term:
		return s.disk.DeleteRange(first, last)
	}

	return s.disk.DeleteRange(first, snapshot.Index) // the later entries may have been appended after the snapshot
}

// undoBootstrap deletes the term of a bootstrap that crashed before writing its first entry, because Raft refuses
// to bootstrap a store that has a term. It keeps the term if the node has voted, since a vote must never be
// forgotten.
func (s *Store) undoBootstrap() error {
	term, err := s.disk.GetUint64([]byte(keyCurrentTerm))
	if err != nil || term != 1 {
		return ignoreNotFound(err)
	}

	if _, err := s.disk.Get([]byte(keyVoteFor)); !errors.Is(err, errNotFound) {
		return err
	}

	return s.disk.forget(keyCurrentTerm)
}

func ignoreNotFound(err error) error {
	if errors.Is(err, errNotFound) {
		return nil
	}

	return err
}

// ignoreDamage drops the error of closing a disk that is known to be damaged.
func ignoreDamage(err error) error {
	if errors.Is(err, ErrDamaged) {
		return nil
	}

	return err
}

// known returns a node's configuration before it has applied any entry. It comes from the newest snapshot or, if
// there is none, from the last configuration entry in the log, which may be uncommitted. Later committed
// configurations are applied as usual.
func (s *Store) known(logger *slog.Logger) (raft.Configuration, uint64, error) {
	newest, _, err := s.snaps.newest(logger)
	if err != nil {
		return raft.Configuration{}, 0, err
	}

	if newest != nil {
		return newest.Configuration, newest.ConfigurationIndex, nil
	}

	last, err := s.logs.LastIndex()
	if err != nil {
		return raft.Configuration{}, 0, fmt.Errorf("read the log: %w", err)
	}

	for index := last; index > 0; index-- {
		var entry raft.Log
		if err := s.logs.GetLog(index, &entry); err != nil {
			return raft.Configuration{}, 0, fmt.Errorf("read log entry %d: %w", index, err)
		}

		if entry.Type == raft.LogConfiguration {
			return raft.DecodeConfiguration(entry.Data), entry.Index, nil
		}
	}

	return raft.Configuration{}, 0, nil
}
