package diskstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"

	"github.com/segue-cluster/segue/internal/file/flock"
	"github.com/segue-cluster/segue/internal/file/volume"
	"github.com/segue-cluster/segue/store"
)

const (
	pageSize    = 4096
	denseFill   = 0.95        // share of each page that is used by records which arrive in key order
	lockTimeout = time.Second // how long to wait for another process to close the file
)

// Open opens the store in a file, and creates the file if neither it nor its log exists.
func Open(path string, opts Options) (*Store, error) {
	s := &Store{path: path, maxBytes: opts.MaxBytes, writer: make(chan struct{}, 1), log: writeLog{logSettings: defaultLogSettings(opts)}}
	s.changes.Store(newOverlay())

	err := guarded(func() error { return s.load(opts) })
	if err != nil {
		if s.db != nil {
			_ = s.closeFile() // nothing was written
		}

		return nil, classify(path, err)
	}

	if !opts.Salvage {
		_ = os.Remove(copyPath(path)) // left by a crash
	}

	if directIO != 0 && !opts.NoSync {
		s.readDevice = func(e extent) ([]byte, error) { return e.read(directIO) }
	}

	s.space.volume = func() (free, total int64) { return volume.Space(path) }
	s.committed()
	s.MeasureSpace()

	return s, nil
}

// load opens and checks the store's file, and recovers its log.
func (s *Store) load(opts Options) (err error) {
	if !opts.Salvage {
		if err := create(s.path); err != nil {
			return err
		}

		if err := inspect(s.path); err != nil {
			return err
		}
	}

	s.db, err = open(s.path, opts, &s.file)
	if err != nil {
		return err
	}

	return s.db.View(func(tx *bbolt.Tx) error {
		if err := checkInlineBuckets(s.path, tx); err != nil {
			return err
		}

		if err := checkFormat(tx); err != nil {
			return err
		}

		return s.recoverLog(tx, opts.Salvage)
	})
}

func open(path string, opts Options, file *flock.File) (*bbolt.DB, error) {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{
		Timeout: lockTimeout, PageSize: pageSize, FreelistType: bbolt.FreelistMapType, NoFreelistSync: true,
		ReadOnly: opts.Salvage, MaxSize: opts.MaxBytes, OpenFile: file.Open, NoSync: opts.NoSync, NoGrowSync: opts.NoSync,
	})
	if err != nil && !errors.Is(err, berrors.ErrTimeout) {
		if _, damage := readMeta(path); damage != nil { // bbolt has no typed error for a short file
			return nil, damage
		}
	}

	return db, err
}

// create makes a missing file under a temporary name, so that a crash cannot leave half of it.
func create(path string) error {
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	for _, name := range logPaths(path) {
		if _, err := os.Lstat(name); err == nil {
			return fmt.Errorf("%w: the file is missing, but its log %s exists; %s", store.ErrDamaged, filepath.Base(name), logRemedy)
		}
	}

	tmp, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".new-*")
	if err != nil {
		return err
	}

	defer func() { _ = os.Remove(tmp.Name()) }()
	defer tmp.Close()

	db, err := bbolt.Open(tmp.Name(), 0o600, &bbolt.Options{PageSize: pageSize})
	if err != nil {
		return err
	}

	if err := errors.Join(db.Update(initialize), db.Close()); err != nil {
		return err
	}

	// If another process has created the file meanwhile, a hard link fails, whereas a rename would replace that
	// file.
	if err := os.Link(tmp.Name(), path); err != nil && !errors.Is(err, fs.ErrExist) {
		if err := os.Rename(tmp.Name(), path); err != nil { // the file system has no links
			return err
		}
	}

	return syncDir(path)
}

// inspect detects damage before the file is opened for writing. Otherwise bbolt would ignore the damage, or panic
// on it in a goroutine of its own, where [guarded] cannot recover.
func inspect(path string) error {
	var file flock.File

	db, err := open(path, Options{Salvage: true}, &file) // read-only; the shared file lock keeps writers out
	if err != nil {
		return err
	}
	defer db.Close()
	defer file.Unlock()

	if hasFreelist, err := readMeta(path); err != nil || hasFreelist {
		return err
	}

	return db.View(func(tx *bbolt.Tx) error {
		if err := checkInlineBuckets(path, tx); err != nil {
			return err
		}

		return tx.ForEach(func(_ []byte, b *bbolt.Bucket) error {
			return b.ForEach(func(key, _ []byte) error {
				_ = key[len(key)-1] // faults if the page points outside the file

				return nil
			})
		})
	})
}

// metaPages are the first two pages of a file, each of which describes a commit.
type metaPages []byte

// Offsets in a meta page.
const metaStart, metaRoot, metaFreelist, metaSize, metaTxID, metaChecksum = 16, 32, 48, 56, 64, 72

func (m metaPages) field(page, offset int) uint64 {
	return binary.NativeEndian.Uint64(m[page*pageSize+offset:])
}

func (m metaPages) intact(page int) bool {
	sum := fnv.New64a()
	_, _ = sum.Write(m[page*pageSize:][metaStart:metaChecksum]) // never fails

	return sum.Sum64() == m.field(page, metaChecksum)
}

func (m metaPages) latest() int {
	if m.field(1, metaTxID) > m.field(0, metaTxID) {
		return 1
	}

	return 0
}

// readMeta verifies both of bbolt's meta pages. With one of them damaged, bbolt would silently
// continue from the other, which may precede an acknowledged write. A meta record lies within
// one sector, so a power loss does not tear it.
func readMeta(path string) (hasFreelist bool, err error) {
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()

	head := make(metaPages, 2*pageSize)
	if _, err := f.ReadAt(head, 0); errors.Is(err, io.EOF) {
		return false, fmt.Errorf("%w: the file is truncated", store.ErrDamaged)
	} else if err != nil {
		return false, err
	}

	for page := range 2 {
		if !head.intact(page) {
			return false, fmt.Errorf("%w: checksum mismatch in meta page %d", store.ErrDamaged, page)
		}
	}

	info, err := f.Stat()
	if err == nil && uint64(info.Size()) < head.field(head.latest(), metaSize)*pageSize {
		err = fmt.Errorf("%w: the file is truncated", store.ErrDamaged)
	}

	return head.field(head.latest(), metaFreelist) != math.MaxUint64, err
}
