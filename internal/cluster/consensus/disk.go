package consensus

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"

	"github.com/segue-cluster/segue/internal/testkit/sabotage"
)

// The bbolt buckets. Their names are part of the file format: do not change them.
const (
	bucketMeta   = "meta"   // identity -> [Identity]
	bucketLog    = "log"    // index, 8 bytes big-endian -> entry
	bucketStable = "stable" // raft's keys -> value and CRC32C of key and value

	keyIdentity = "identity"
)

// lockTimeout is how long OpenStore waits for another process to unlock the file.
const lockTimeout = time.Second

// A disk is a store's bbolt file, which holds the Raft log, the votes and the node's identity. It is safe for
// concurrent use. After the first fatal error, every method but close returns that error.
type disk struct {
	*watchdog

	writer chan struct{} // write lock; a channel, because a test's simulated clock stops while a goroutine waits for a mutex

	db   *bbolt.DB
	room room

	deferred deferred
	voted    changeSignal // signals that this node has voted for itself
	timing   writeTiming

	// allocate preallocates a byte range of a file. Tests replace it.
	allocate func(f *os.File, from, to int64) error

	node atomic.Pointer[raft.Raft] // the Raft instance that uses the log; nil until it runs

	// cut is true from a truncation of the log's tail until the next append. During that time, Raft's cached last
	// index refers to a deleted entry.
	cut atomic.Bool

	// fault is a test hook that runs before each commit and receives the operation's description. Its error is
	// treated as a disk error.
	fault atomic.Pointer[func(what string) error]

	voteMu   sync.Mutex // guards the field below
	voteTerm []byte     // term of a vote, buffered until its candidate is set; otherwise nil
}

func openDisk(path string, logger *slog.Logger) (*disk, error) {
	d := &disk{allocate: allocate, writer: make(chan struct{}, 1), deferred: deferred{values: map[string][]byte{}}}
	d.watchdog = newWatchdog(path, logger, func() bool { return d.node.Load() != nil })

	opts := options()
	opts.OpenFile = func(name string, flag int, mode os.FileMode) (*os.File, error) {
		f, err := os.OpenFile(name, flag, mode)
		d.room.file = f

		return f, err
	}

	err := guarded(path, func() error {
		db, err := bbolt.Open(path, 0o600, opts)
		d.db = db

		return err
	})
	if err != nil {
		return nil, openError(path, err)
	}

	d.db.AllocSize = 0 // bbolt must not pad the file: makeRoom preallocates, and commit sets an exact MaxSize

	return d, nil
}

func options() *bbolt.Options {
	return &bbolt.Options{
		Timeout:        lockTimeout,
		FreelistType:   bbolt.FreelistMapType,
		NoFreelistSync: true,
		NoStatistics:   true,
	}
}

// openError classifies an error from opening the file as in use, inaccessible or damaged.
func openError(path string, err error) error {
	if errors.Is(err, ErrDamaged) {
		return err
	}

	if errors.Is(err, berrors.ErrTimeout) {
		return fmt.Errorf("%s: %w", path, ErrInUse)
	}

	var (
		errno syscall.Errno
		where *fs.PathError
	)
	if errors.As(err, &errno) || errors.As(err, &where) {
		return fmt.Errorf("open %s: %w", path, err)
	}

	return damaged(path, "failed to open the file (%v)", err)
}

// read runs fn in a read-only transaction. The transaction's memory is valid only until fn returns.
func (d *disk) read(what string, fn func(tx *bbolt.Tx) error) error {
	return d.run(what, func() error {
		return d.db.View(fn)
	})
}

// write runs fn in a transaction and returns after its changes are on disk. An error from fn rolls them back and
// is returned; any other error fails the store permanently.
func (d *disk) write(what string, fn func(tx *bbolt.Tx) error) error {
	return d.run(what, func() error {
		_, err := d.commit(what, 0, fn)

		return err
	})
}

// commit runs fn in a write transaction that may not use the last spare bytes of the preallocated space. It
// returns the transaction's ID.
func (d *disk) commit(what string, spare int64, fn func(tx *bbolt.Tx) error) (id int, err error) {
	d.writer <- struct{}{}
	defer func() { <-d.writer }()

	defer d.measure(time.Now())

	sabotage.Write(d.path)

	// Avoid db.Update: after a panic it rolls back, which rereads the file on a goroutine whose panics cannot be
	// recovered.
	tx, err := d.db.Begin(true)
	if errors.Is(err, berrors.ErrDatabaseNotOpen) { // closed meanwhile
		return 0, errClosed
	}

	if err != nil {
		return 0, fmt.Errorf("%s: %w: %w", d.path, ErrDisk, err)
	}

	id = tx.ID()

	carried := d.deferred.all()
	if err := errors.Join(putStable(tx, carried), fn(tx)); err != nil {
		return id, errors.Join(err, tx.Rollback())
	}

	d.db.MaxSize = int(d.room.size - spare) // the open write transaction serves as the lock for both fields

	if fault := d.fault.Load(); fault != nil {
		err = (*fault)(what)
	}

	if err != nil {
		err = errors.Join(err, tx.Rollback())
	} else {
		err = tx.Commit()
	}

	if err != nil {
		return id, fmt.Errorf("%s: %w: %w", d.path, ErrDisk, err)
	}

	d.deferred.written(carried)

	return id, nil
}

func (d *disk) identity() (Identity, error) {
	var id Identity

	err := d.read("reading the identity", func(tx *bbolt.Tx) error {
		var err error
		id, err = identityOf(tx, d.path)

		return err
	})

	return id, err
}

func (d *disk) setIdentity(id Identity) error {
	return d.write("writing the identity", func(tx *bbolt.Tx) error {
		return tx.Bucket([]byte(bucketMeta)).Put([]byte(keyIdentity), id.encode())
	})
}

// close releases the file. After a stall or damage, the file stays open until the process exits, because bbolt's
// Close might never return.
func (d *disk) close() error {
	d.mu.Lock()
	again := d.closed
	d.closed = true
	cause := d.cause
	d.mu.Unlock()

	if again {
		return nil
	}

	if cause != nil && !errors.Is(cause, ErrDisk) {
		return cause
	}

	if err := d.db.Close(); err != nil {
		return fmt.Errorf("close %s: %w", d.path, err)
	}

	return nil
}

// createFile creates the file of a new store with the given identity. The file appears atomically and synced, so a
// crash cannot leave it incomplete. If another process created the file first, that file is kept.
func createFile(dir, path string, id Identity) (err error) {
	tmp, err := os.CreateTemp(dir, tempPrefix+"*")
	if err != nil {
		return fmt.Errorf("create a store in %s: %w", dir, err)
	}

	defer func() { err = errors.Join(err, ignoreMissing(os.Remove(tmp.Name()))) }()

	err = tmp.Close()
	if err != nil {
		return fmt.Errorf("create a store: %w", err)
	}

	db, err := bbolt.Open(tmp.Name(), 0o600, options())
	if err != nil {
		return fmt.Errorf("create a store in %s: %w", dir, err)
	}

	err = errors.Join(db.Update(func(tx *bbolt.Tx) error { return format(tx, id) }), db.Close())
	if err != nil {
		return fmt.Errorf("create a store in %s: %w", dir, err)
	}

	err = publish(tmp.Name(), path)
	if err != nil {
		return fmt.Errorf("create a store in %s: %w", dir, err)
	}

	return syncDir(dir)
}

// format writes the identity and then creates the other buckets.
func format(tx *bbolt.Tx, id Identity) error {
	meta, err := tx.CreateBucket([]byte(bucketMeta))
	if err != nil {
		return err
	}

	if err := meta.Put([]byte(keyIdentity), id.encode()); err != nil {
		return err
	}

	for _, name := range []string{bucketLog, bucketStable} {
		if _, err := tx.CreateBucket([]byte(name)); err != nil {
			return err
		}
	}

	return nil
}
