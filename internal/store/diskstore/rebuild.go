package diskstore

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"syscall"

	"go.etcd.io/bbolt"

	"github.com/segue-cluster/segue/internal/file/flock"
	"github.com/segue-cluster/segue/internal/file/volume"
	"github.com/segue-cluster/segue/store"
)

const (
	maxSetAside  = 3       // damaged files that are kept; no rebuild replaces one
	rebuildBytes = 8 << 20 // size of a transaction that fills the new file
)

// Damage describes what a rebuilt store lacks.
type Damage struct {
	Gaps []Gap
	// Stale is set if the last commit or the log was unreadable, so that any record may lack its newest writes.
	Stale bool
	// Shards is the shard count of the store's cluster, or 0 if that is unknown.
	Shards uint32
	// SetAside is the new path of the damaged file.
	SetAside string
}

// A Marker returns the changes that record a [Damage]. They reach the disk atomically with the rebuilt file, so that a
// crash cannot make a lost record look absent.
type Marker func(*Damage) []store.Batch

// Rebuild replaces a file that fails with [store.ErrDamaged] by one with all of its readable records, and sets the
// damaged file aside. It needs the disk space for both. Writes wait meanwhile. After an error the store is unchanged.
func (s *Store) Rebuild(ctx context.Context, mark Marker) error {
	resume := s.shrinker.stop()
	defer resume()

	return s.quiesced(ctx, func() error {
		r := rebuild{path: s.path, root: s.last.Load().root, changes: s.changes.Load(), bound: s.bound, maxBytes: s.maxBytes}
		if err := r.run(ctx, mark); err != nil {
			return err
		}

		s.swap.Lock()
		defer s.swap.Unlock()

		s.log.closeFiles()
		s.log = writeLog{logSettings: s.log.logSettings}
		_ = guarded(s.db.Close) // nothing is written to it any more
		s.db, s.file = r.db, r.file
		s.changes.Store(newOverlay())
		s.committed()

		return nil
	})
}

// Recover is [Store.Rebuild] for a store that [Open] refuses with [store.ErrDamaged]. Call Open again afterwards.
func Recover(ctx context.Context, path string, mark Marker) error {
	r := rebuild{path: path}
	r.root, r.damage.Stale = lastRoot(path)

	if err := r.run(ctx, mark); err != nil {
		return classify(path, err)
	}

	return classify(path, r.db.Close())
}

// lastRoot returns the root page of the latest intact commit, and whether a later commit may be damaged.
func lastRoot(path string) (root uint64, stale bool) {
	head := make(metaPages, 2*pageSize)

	if f, err := os.Open(path); err == nil {
		_, _ = f.ReadAt(head, 0) // an unread page fails its checksum
		_ = f.Close()
	}

	latest := head.latest()
	if !head.intact(latest) {
		latest = 1 - latest
	}

	if head.intact(latest) {
		root = head.field(latest, metaRoot)
	}

	return root, !head.intact(0) || !head.intact(1)
}

// SetAside returns the paths of the damaged files that rebuilds have replaced.
func (s *Store) SetAside() []string {
	return slices.DeleteFunc(asidePaths(s.path), absent)
}

// DeleteSetAside deletes the files that [Store.SetAside] lists, and their logs.
func (s *Store) DeleteSetAside(ctx context.Context) error {
	return s.exclusive(ctx, func() error {
		for _, path := range s.SetAside() {
			for _, name := range logPaths(path) {
				_ = os.Remove(name) // most files have no log
			}

			if err := os.Remove(path); err != nil {
				return err
			}
		}

		return nil
	})
}

func asidePaths(path string) (paths []string) {
	for i := range maxSetAside {
		paths = append(paths, path+".damaged-"+strconv.Itoa(i+1))
	}

	return paths
}

func absent(path string) bool {
	_, err := os.Lstat(path)

	return errors.Is(err, fs.ErrNotExist)
}

// A rebuild copies a damaged file to a new one.
type rebuild struct {
	path     string
	root     uint64   // the page of the root bucket; 0 if unknown
	changes  *overlay // nil if the log must be read
	bound    store.Cluster
	maxBytes int
	damage   Damage

	db   *bbolt.DB // the new file
	file flock.File
}

func (r *rebuild) run(ctx context.Context, mark Marker) (err error) {
	tmp := r.path + ".rebuilt"
	_ = os.Remove(tmp) // left by a crash

	paths := asidePaths(r.path)

	free := slices.IndexFunc(paths, absent)
	if free < 0 {
		return fmt.Errorf("%w: it was rebuilt %d times already; replace the disk", store.ErrDamaged, maxSetAside)
	}

	if room, total := volume.Space(r.path); total > 0 && room < fileSize(r.path) { // a failed attempt would fill the volume
		return fmt.Errorf("%w: a rebuild needs %d free bytes", syscall.ENOSPC, fileSize(r.path))
	}

	r.damage.SetAside = paths[free]

	r.db, err = open(tmp, Options{MaxBytes: r.maxBytes}, &r.file)
	if err == nil {
		err = guarded(func() error { return r.fill(ctx, mark) })
		if err == nil {
			err = r.replace(tmp)
		}

		if err != nil {
			_ = r.db.Close()
		}
	}

	if err != nil {
		_ = os.Remove(tmp)
	}

	return err
}

// fill writes the new file.
func (r *rebuild) fill(ctx context.Context, mark Marker) error {
	var s salvage

	if f, err := os.Open(r.path); err == nil {
		defer f.Close()

		s.file = f
		s.size, err = f.Seek(0, io.SeekEnd)
		if err != nil {
			return err
		}
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	buckets, meta := map[string][]byte{}, map[string][]byte{}

	if r.root != 0 {
		s.bucket(binary.NativeEndian.AppendUint64(binary.NativeEndian.AppendUint64(nil, r.root), 0), collect(buckets))
	}

	s.bucket(buckets[bucketMeta], collect(meta))

	if version, ok := unseal([]byte(keyFormat), meta[keyFormat]); ok && len(version) >= 4 {
		if err := checkVersion(version); err != nil {
			return err
		}
	}

	if r.changes == nil {
		r.readLog(meta)
	}

	r.db.NoSync = true

	if err := r.db.Update(initialize); err != nil {
		return err
	}

	_, err := r.copyBucket(ctx, &s, buckets, bucketTokens)
	if err == nil {
		r.damage.Gaps, err = r.copyBucket(ctx, &s, buckets, bucketRecords)
	}

	if err != nil {
		return err
	}

	r.db.NoSync, r.db.NoFreelistSync = false, false

	return r.db.Update(func(tx *bbolt.Tx) error { return r.finish(tx, meta, mark) })
}

func collect(into map[string][]byte) func(key, value []byte) bool {
	return func(key, value []byte) bool {
		into[string(key)] = value

		return true
	}
}

// readLog replays as much of the log as is readable.
func (r *rebuild) readLog(meta map[string][]byte) {
	r.changes = newOverlay()

	if value, ok := unseal([]byte(keyLog), meta[keyLog]); ok && len(value) >= markSize {
		mark := decodeMark(value)
		mark.hasHeaders = len(value) > markSize

		changes, _, err := replay(r.path, mark)
		r.changes, r.damage.Stale = changes, r.damage.Stale || err != nil

		return
	}

	version, _ := unseal([]byte(keyFormat), meta[keyFormat])
	r.damage.Stale = r.damage.Stale || len(version) != 4 || binary.BigEndian.Uint32(version) != formatPlain
}

// copyBucket copies the records whose keys are intact. A damaged value stays damaged.
func (r *rebuild) copyBucket(ctx context.Context, s *salvage, buckets map[string][]byte, name string) (gaps []Gap, err error) {
	var (
		part []change
		size int
	)

	flush := func() {
		if err == nil {
			err = errors.Join(ctx.Err(), r.db.Update(func(tx *bbolt.Tx) (err error) {
				b := tx.Bucket([]byte(name))
				b.FillPercent = denseFill

				for i := 0; i < len(part) && err == nil; i++ {
					err = b.Put(part[i].key, part[i].sealed)
				}

				return err
			}))
		}

		part, size = nil, 0
	}

	gaps = s.bucket(buckets[name], func(key, sealed []byte) bool {
		if !keyIntact(key, sealed) {
			return false
		}

		part, size = append(part, change{key: key, sealed: sealed}), size+len(key)+len(sealed)+changeBytes
		if size >= rebuildBytes {
			flush()
		}

		return true
	})
	flush()

	return gaps, err
}

// finish adds the logged changes, the binding and the marks.
func (r *rebuild) finish(tx *bbolt.Tx, meta map[string][]byte, mark Marker) error {
	records := tx.Bucket([]byte(bucketRecords))
	if err := (snapshot{records: records, changes: r.changes, next: 1}).fold(); err != nil {
		return err
	}

	err := putBinding(tx, store.Binding{Current: r.bound})
	if _, ok := unseal([]byte(keyBinding), meta[keyBinding]); ok && err == nil {
		err = tx.Bucket([]byte(bucketMeta)).Put([]byte(keyBinding), meta[keyBinding])
	}

	if err != nil {
		return err
	}

	binding, err := getBinding(tx)
	r.damage.Shards = binding.Current.Shards

	for _, b := range mark(&r.damage) {
		for i := 0; i < len(b.Ops) && err == nil; i++ {
			err = apply(records, b.Shard, b.Ops[i])
		}
	}

	return err
}

// replace puts the new file in place of the damaged one. That file has no log, and so ignores any that a crash leaves.
func (r *rebuild) replace(tmp string) error {
	aside := r.damage.SetAside

	err := os.Link(r.path, aside)
	if errors.Is(err, fs.ErrNotExist) {
		err = os.WriteFile(aside, nil, 0o600) // stands for the logs
	} else if err != nil {
		err = os.Rename(r.path, aside) // the file system has no links
	}

	if err != nil {
		return err
	}

	err = os.Rename(tmp, r.path)
	if err == nil {
		err = syncDir(r.path)
	}

	if err != nil {
		undone := os.Rename(aside, r.path) // an open store keeps writing to the damaged file
		if undone == nil {
			_ = os.Remove(aside) // a rename between two links to one file leaves both
		}

		return errors.Join(err, undone)
	}

	for i, name := range logPaths(r.path) {
		_ = os.Rename(name, logPaths(aside)[i]) // it may not exist
	}

	return nil
}
