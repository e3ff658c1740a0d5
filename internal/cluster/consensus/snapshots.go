package consensus

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// keepSnapshots is how many snapshots a directory holds.
const keepSnapshots = 2

// snapshots wraps a snapshot store. It attaches a snapshot's metadata to its reader, and removes the files of
// failed snapshots. On a full disk, Raft would leave partial files behind with each retry, every few seconds.
type snapshots struct {
	raft.SnapshotStore

	dir string // snapshot directory; "" for an in-memory store
}

// Create starts a snapshot.
func (s snapshots) Create(version raft.SnapshotVersion, index, term uint64, c raft.Configuration,
	configIndex uint64, trans raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, c, configIndex, trans)

	switch {
	case s.dir == "":
		return sink, err
	case err != nil:
		return nil, errors.Join(err, removeAll(filepath.Join(s.dir, fmt.Sprintf("%d-%d-*%s", term, index, snapshotTemp))))
	}

	return tidySink{sink, filepath.Join(s.dir, sink.ID()+snapshotTemp)}, nil
}

// clear deletes all snapshots of a store on disk.
func (s snapshots) clear() error {
	entries, err := os.ReadDir(s.dir)
	for _, e := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(s.dir, e.Name())))
	}

	return errors.Join(err, syncDir(s.dir))
}

// removeAll removes the directories whose names match.
func removeAll(pattern string) error {
	dirs, err := filepath.Glob(pattern)
	for _, dir := range dirs {
		err = errors.Join(err, os.RemoveAll(dir))
	}

	return err
}

// A tidySink removes its directory after every error.
type tidySink struct {
	raft.SnapshotSink

	dir string // temporary directory of the incomplete snapshot
}

// Close completes the snapshot.
func (k tidySink) Close() error { return k.tidy(k.SnapshotSink.Close()) }

// Cancel drops the snapshot.
func (k tidySink) Cancel() error { return k.tidy(k.SnapshotSink.Cancel()) }

func (k tidySink) tidy(err error) error {
	if err == nil {
		return nil
	}

	return errors.Join(err, os.RemoveAll(k.dir))
}

// Open returns a reader that is a [snapshotReader].
func (s snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, r, err := s.SnapshotStore.Open(id)
	if err != nil {
		return nil, nil, fmt.Errorf("open snapshot %s: %w", id, err)
	}

	return meta, snapshotReader{ReadCloser: r, meta: meta}, nil
}

type snapshotReader struct {
	io.ReadCloser

	meta *raft.SnapshotMeta
}

// metaOf returns the snapshot metadata of a reader that Raft passes to Restore.
func metaOf(r io.ReadCloser) (*raft.SnapshotMeta, bool) {
	for {
		switch v := r.(type) {
		case snapshotReader:
			return v.meta, true
		case raft.ReadCloserWrapper:
			r = v.WrappedReadCloser()
		default:
			return nil, false
		}
	}
}

// newest returns the newest intact snapshot, or nil if there is none, and the total number of snapshots.
func (s snapshots) newest(logger *slog.Logger) (*raft.SnapshotMeta, int, error) {
	list, err := s.List()
	if err != nil {
		return nil, 0, fmt.Errorf("list snapshots: %w", err)
	}

	for _, meta := range list {
		_, r, err := s.Open(meta.ID) // checks the checksum
		if err != nil {
			logger.Warn("failed to read a snapshot", "snapshot", meta.ID, "error", err)

			continue
		}

		if err := r.Close(); err != nil {
			return nil, 0, fmt.Errorf("close snapshot %s: %w", meta.ID, err)
		}

		return meta, len(list), nil
	}

	return nil, len(list), nil
}
