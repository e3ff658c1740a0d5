package diskstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/file/flock"
	"github.com/segue-cluster/segue/store"
)

// A bbolt file never shrinks, and deletes its records one by one. To return space to the disk, the store copies the remaining
// records to a new file, which it renames over the old one. The new file has the same format, and continues the same log.

const copyBytes = 4 << 20 // size of a transaction that fills the new file

var (
	errOutdated = errors.New("the file has changed during its copy")
	errNoCopy   = errors.New("the file cannot be replaced by a copy")
)

// A span is the stored keys with from <= key < to.
type span struct{ from, to []byte }

// deletedSpans returns the ranges that batches delete.
func deletedSpans(batches []store.Batch) (spans []span) {
	for _, b := range batches {
		for _, op := range b.Ops {
			if op.Kind == store.OpDeleteRange {
				from, to := storedRange(b.Shard, op.Key, op.End)
				spans = append(spans, span{from, to})
			}
		}
	}

	return spans
}

// keptSpans returns all keys outside the deleted spans, in order.
func keptSpans(deleted []span) (kept []span) {
	from, _ := storedRange(0, nil, nil)
	_, end := storedRange(math.MaxUint32, nil, nil)

	slices.SortFunc(deleted, func(a, b span) int { return bytes.Compare(a.from, b.from) })

	for _, d := range deleted {
		if bytes.Compare(d.from, d.to) >= 0 {
			continue
		}

		if bytes.Compare(from, d.from) < 0 {
			kept = append(kept, span{from, d.from})
		}

		if bytes.Compare(from, d.to) < 0 {
			from = d.to
		}
	}

	return append(kept, span{from, end})
}

// HoldsLittleBesides reports whether the records outside some shards are so few that [Store.WriteToCopy] is about as fast as a Write.
func (s *Store) HoldsLittleBesides(ctx context.Context, shards []segue.ShardID) bool {
	var whole []span

	for _, shard := range shards {
		from, to := storedRange(shard, nil, nil)
		whole = append(whole, span{from, to})
	}

	size := 0

	err := s.read(ctx, func(v snapshot) (err error) {
		for _, kept := range keptSpans(whole) {
			if err == nil && size < copyBytes {
				err = v.each(kept.from, kept.to, func(key, sealed []byte) bool {
					size += len(key) + len(sealed) + changeBytes

					return size < copyBytes
				})
			}
		}

		return err
	})

	return err == nil && size < copyBytes && s.replaceable(copyBytes) == nil
}

// WriteToCopy is [Store.Write] for batches whose ranges delete nearly all records. It copies the others to a new file and unlinks the
// old one, so its time does not depend on the deleted records. If it cannot make the copy, it deletes them one by one.
func (s *Store) WriteToCopy(ctx context.Context, batches []store.Batch) error {
	if err := store.Validate(batches); err != nil {
		return err
	}

	resume := s.shrinker.stop()
	defer resume()

	err := s.exclusive(ctx, func() error {
		if s.bound == (store.Cluster{}) || s.closed {
			return errNoCopy
		}

		defer s.MeasureSpace()

		_ = s.log.awaitFold() // if that fold failed, its changes are still in s.changes

		c, err := s.copyFile(ctx, keptSpans(deletedSpans(batches)), copyBytes)
		if err != nil {
			return errors.Join(errNoCopy, err)
		}
		defer c.discard()

		if err := c.update(func(tx *bbolt.Tx) error { return errors.Join(s.foldAll(tx), write(tx, batches)) }); err != nil {
			return errors.Join(errNoCopy, err)
		}

		if err := s.adopt(c, newOverlay()); err != nil {
			return errors.Join(errNoCopy, err)
		}

		s.log.usable = false // until the rename is synced, a crash may bring back the old file, which needs the log as it is
		if err := s.syncRename(); err != nil {
			return err
		}

		s.log.restart()

		return nil
	})
	if errors.Is(err, errNoCopy) {
		return s.Write(ctx, batches)
	}

	return err
}

// A fileCopy is a new file with records of the store's.
type fileCopy struct {
	path string
	of   *lastCommit
	db   *bbolt.DB
	file flock.File
}

func copyPath(path string) string { return path + ".copy" }

// replaceable returns an error unless a copy of the given size fits beside the file, and may take its place.
func (s *Store) replaceable(size int64) error {
	info, err := os.Lstat(s.path)

	switch free, total := s.space.volume(); {
	case err != nil:
		return err
	case !info.Mode().IsRegular(): // a rename would replace the link, and move the records to another volume
		return errNoCopy
	case total > 0 && free-s.Space().Reserve < size:
		return fmt.Errorf("%w: a copy needs %d free bytes", store.ErrFull, size)
	}

	return nil
}

// copyFile copies the last commit, with only the records in some spans. It fails with errOutdated after a further commit.
func (s *Store) copyFile(ctx context.Context, kept []span, size int64) (_ *fileCopy, err error) {
	if err := s.replaceable(size); err != nil {
		return nil, err
	}

	c := &fileCopy{path: copyPath(s.path), of: s.last.Load()}
	_ = os.Remove(c.path) // left by a crash

	c.db, err = open(c.path, Options{MaxBytes: s.maxBytes}, &c.file)
	if err == nil {
		c.db.NoSync, c.db.NoGrowSync = true, true
		err = s.copyPart(ctx, c, copySettings)
	}

	for err == nil && len(kept) > 0 {
		err = s.copyPart(ctx, c, func(from, to *bbolt.Tx) (err error) {
			kept, err = copyRecords(from, to, kept)

			return err
		})
		if err == nil && len(kept) > 0 {
			err = c.db.Sync() // one large sync would delay those of the log
		}
	}

	if err != nil {
		c.discard()

		return nil, err
	}

	return c, nil
}

// copyPart runs one transaction on both files. A longer one would keep the store's file from growing.
func (s *Store) copyPart(ctx context.Context, c *fileCopy, part func(from, to *bbolt.Tx) error) error {
	s.swap.RLock()
	defer s.swap.RUnlock()

	return s.view(ctx, func(from *bbolt.Tx) error {
		if s.last.Load() != c.of || from.ID() != c.of.id {
			return errOutdated
		}

		defer release(from)

		return c.update(func(to *bbolt.Tx) error { return part(from, to) })
	})
}

func (c *fileCopy) update(f func(*bbolt.Tx) error) error {
	c.db.NoFreelistSync = false

	return guarded(func() error { return c.db.Update(f) })
}

// copySettings copies all buckets but that of the records.
func copySettings(from, to *bbolt.Tx) error {
	if _, err := to.CreateBucket([]byte(bucketRecords)); err != nil {
		return err
	}

	for _, name := range []string{bucketMeta, bucketTokens} {
		b, err := to.CreateBucket([]byte(name))
		if err == nil {
			err = from.Bucket([]byte(name)).ForEach(b.Put)
		}

		if err != nil {
			return err
		}
	}

	return nil
}

// copyRecords copies the first records of some spans, and returns the rest. It fails at any damage that a scan would report for a
// key or a page, which the copy would turn into absent records. A damaged value stays damaged.
func copyRecords(from, to *bbolt.Tx, kept []span) (rest []span, _ error) {
	source := snapshot{records: from.Bucket([]byte(bucketRecords)), changes: newOverlay()}
	target := to.Bucket([]byte(bucketRecords))
	target.FillPercent = denseFill
	size := 0

	for i, s := range kept {
		var put error

		end := s.to

		err := source.each(s.from, s.to, func(key, sealed []byte) bool {
			if size >= copyBytes {
				end = bytes.Clone(key)
				rest = append([]span{{end, s.to}}, kept[i+1:]...)

				return false
			}

			size += len(key) + len(sealed) + changeBytes
			put = target.Put(key, sealed)

			return put == nil
		})
		if err := errors.Join(err, put, source.checkCounts(s.from, end)); err != nil || rest != nil {
			return rest, err
		}
	}

	return nil, nil
}

// discard deletes the file that is not in use: the copy or, after [Store.adopt], the one that it has replaced.
func (c *fileCopy) discard() {
	if c.db != nil {
		_ = guarded(c.db.Close) // nothing in it is needed
	}

	_ = os.Remove(c.path) // absent after the rename
}

// adopt puts a copy in place of the file. The caller holds s.writer, and no fold is running.
func (s *Store) adopt(c *fileCopy, changes *overlay) error {
	if s.last.Load() != c.of {
		return errOutdated
	}

	// After damage to the last commit, a rebuild returns to the one before, which must therefore be complete too.
	if err := errors.Join(c.update(func(*bbolt.Tx) error { return nil }), c.db.Sync()); err != nil {
		return err
	}

	c.db.NoSync, c.db.NoGrowSync = false, false

	if err := os.Rename(c.path, s.path); err != nil {
		return err
	}

	s.swap.Lock()
	defer s.swap.Unlock()

	s.db, c.db = c.db, s.db
	s.file, s.renamed = c.file, true
	s.changes.Store(changes)
	s.committed()

	return nil
}

// syncRename makes the last [Store.adopt] durable. It must succeed before the next commit, which the replaced file would lack.
func (s *Store) syncRename() (err error) {
	if s.renamed {
		err = syncDir(s.path)
		s.renamed = err != nil
	}

	return err
}
