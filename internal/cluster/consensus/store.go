package consensus

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/file/volume"
	"github.com/segue-cluster/segue/internal/testkit/sabotage"
)

// A Store holds one node's log, votes, snapshots and identity. It can be used by only one
// [Raft], and is safe for concurrent use.
type Store struct {
	disk   *disk // nil for an in-memory store
	logs   raft.LogStore
	stable raft.StableStore
	snaps  snapshots

	taken    atomic.Bool // a Raft or a recovery has claimed the store
	identity atomic.Pointer[Identity]
	changing chan struct{} // holds a token while the identity is changed and written
}

// MemoryStore returns an in-memory store with a new node ID, so every start is a new node.
func MemoryStore() *Store {
	m := newMemory()

	s := &Store{logs: m, stable: m, snaps: snapshots{SnapshotStore: &memorySnapshots{}}, changing: make(chan struct{}, 1)}
	s.identity.Store(&Identity{Node: segue.NewNodeID()})

	return s
}

// OpenStore opens the data directory dir, and creates it with a new node ID if it is missing
// or empty. It locks the directory and verifies its contents. The logger may be nil. The
// caller must call Close.
//
// The error matches [ErrInUse], [ErrRetired] or [ErrDamaged], or [segue.ErrUnsupported] for a
// directory from a later release. It also fails if the disk has no space for the log.
func OpenStore(dir string, logger *slog.Logger) (*Store, error) {
	if logger == nil {
		logger = slog.New(slog.DiscardHandler)
	}

	s, err := openStore(dir, logger)
	if noSpace(err) {
		return nil, fmt.Errorf("the disk is full: free %d MiB and restart: %w", LowSpace>>20, err)
	}

	return s, err
}

func openStore(dir string, logger *slog.Logger) (*Store, error) {
	path := filepath.Join(dir, fileName)
	if err := prepare(dir, path, logger); err != nil {
		return nil, err
	}

	if err := inspect(path); err != nil {
		return nil, err
	}

	d, err := openDisk(path, logger)
	if err != nil {
		return nil, err
	}

	s, err := load(dir, d, logger)
	if err != nil {
		return nil, errors.Join(err, ignoreDamage(d.close()))
	}

	return s, nil
}

// prepare creates the directory and the file of a new store. An empty file, or snapshots without a file, count as
// damage.
func prepare(dir, path string, logger *slog.Logger) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("create the data directory: %w", err)
	}

	info, err := os.Stat(path)

	switch {
	case err == nil && info.Size() == 0:
		return damaged(path, "the file is empty") // bbolt would silently initialize it
	case err == nil:
		return nil
	case !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("open the data directory: %w", err)
	}

	switch found, err := hasSnapshots(dir); {
	case err != nil:
		return err
	case found:
		return damaged(path, "the file is missing, but snapshots exist")
	}

	id := Identity{Node: segue.NewNodeID()}
	logger.Info("creating a data directory", "directory", dir, "node", id.Node)

	return createFile(dir, path, id)
}

// load reads the identity and reconciles the log, the votes and the snapshots. The caller must hold the
// directory's lock.
func load(dir string, d *disk, logger *slog.Logger) (*Store, error) {
	id, err := d.identity()
	if err != nil {
		return nil, err
	}

	if id.Retired {
		return nil, fmt.Errorf("%s: node %s: %w", d.path, id.Node, ErrRetired)
	}

	if err := d.preallocate(); err != nil {
		return nil, err
	}

	if sabotage.Off(sabotage.Vote) {
		if err := d.forget(keyCurrentTerm, keyVoteTerm, keyVoteFor); err != nil {
			return nil, err
		}
	}

	if err := sweep(dir); err != nil {
		return nil, fmt.Errorf("clean up the data directory: %w", err)
	}

	files, err := raft.NewFileSnapshotStoreWithLogger(dir, keepSnapshots, newLogBridge(logger, "snapshot"))
	if err != nil {
		return nil, fmt.Errorf("open the snapshots in %s: %w", dir, err)
	}

	s := &Store{disk: d, logs: d, stable: d, snaps: snapshots{files, filepath.Join(dir, snapshotsDir)}, changing: make(chan struct{}, 1)}
	s.identity.Store(&id)

	if err := s.dropAbandoned(); err != nil {
		return nil, err
	}

	if err := s.reconcile(logger); err != nil {
		return nil, err
	}

	return s, nil
}

// SkipSyncs makes a store on disk return from writes without a sync. It is for simulations, in which no machine loses power.
// Call it before the store is used.
func (s *Store) SkipSyncs() { s.disk.db.NoSync, s.disk.db.NoGrowSync = true, true }

// Identity returns the store's record of its node.
func (s *Store) Identity() Identity { return *s.identity.Load() }

// Last returns the index at which the log ends, 0 if there is none.
func (s *Store) Last() (uint64, error) {
	last, err := s.logs.LastIndex()
	if err != nil {
		return 0, fmt.Errorf("read the log: %w", err)
	}

	list, err := s.snaps.List()
	if err != nil {
		return 0, fmt.Errorf("list snapshots: %w", err)
	}

	for _, meta := range list {
		last = max(last, meta.Index)
	}

	return last, nil
}

// Durable reports whether the store outlives the process.
func (s *Store) Durable() bool { return s.disk != nil }

// Free returns the bytes available to this process on the data directory's disk, and false if
// there is no data directory or the amount is unknown.
func (s *Store) Free() (bytes uint64, known bool) {
	if s.disk == nil {
		return 0, false
	}

	free, total := volume.Space(filepath.Dir(s.disk.path))

	return uint64(free), total > 0
}

// Lost reports whether the data directory was removed or replaced. The store keeps using its
// open files, but a restart will not find them.
func (s *Store) Lost() bool { return s.disk != nil && s.disk.lost() }

// Stalls reports whether a pending disk operation has exceeded [StallLimit].
func (s *Store) Stalls() bool { return s.disk != nil && s.disk.waits() >= StallLimit }

// SetCluster records the cluster that the node belongs to, and its generation.
// It returns an error that matches [segue.ErrWrongCluster] if the node belongs
// to another one, and [segue.ErrFenced] if the generation is older than the
// recorded one. Setting the same again does nothing.
func (s *Store) SetCluster(cluster [16]byte, generation uint64) error {
	return s.update(func(id Identity) (Identity, error) { return id.withCluster(cluster, generation) })
}

// SetIncarnation records the incarnation that the node was given. It returns an
// error that matches [segue.ErrFenced] if a higher one is recorded. Setting the
// same again does nothing.
func (s *Store) SetIncarnation(inc segue.Incarnation) error {
	return s.update(func(id Identity) (Identity, error) { return id.withIncarnation(inc) })
}

// Retire records that the node has permanently left its cluster. The store remains usable
// until it is closed, but cannot be reopened.
func (s *Store) Retire() error {
	return s.update(func(id Identity) (Identity, error) {
		id.Retired = true

		return id, nil
	})
}

func (s *Store) update(change func(Identity) (Identity, error)) error {
	s.changing <- struct{}{}
	defer func() { <-s.changing }()

	old := s.Identity()

	id, err := change(old)
	if err != nil || id == old {
		return err
	}

	if s.disk != nil {
		if err := s.disk.setIdentity(id); err != nil {
			return err
		}
	}

	s.identity.Store(&id)

	return nil
}

// Close releases the directory. It must not be called while a [Raft] runs on
// the store. A store that stalled or was damaged stays locked until the process
// ends.
func (s *Store) Close() error {
	if s.disk == nil {
		return nil
	}

	return s.disk.close()
}

// take reserves the store for one user, and registers onFatal to be called if the store fails.
func (s *Store) take(onFatal func(error)) error {
	if s.taken.Swap(true) {
		return errors.New("the store was already used: reopen it")
	}

	if s.disk != nil {
		return s.disk.attach(onFatal)
	}

	return nil
}

// failed returns a channel that is closed when the store fails, or nil for an in-memory store.
func (s *Store) failed() <-chan struct{} {
	if s.disk == nil {
		return nil
	}

	return s.disk.failed
}

// failure returns the reason of the failure, nil if there is none.
func (s *Store) failure() error {
	select {
	case <-s.failed():
		return s.disk.check()
	default:
		return nil
	}
}
