package consensus

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"

	"github.com/segue-cluster/segue/internal/file/volume"
)

const (
	// The space, in bytes, that the log preallocates so that it keeps working on a full disk. It is
	// rarely needed, because the log is truncated after each snapshot and reuses its pages.
	logRoom = 8 << 20

	// The part of logRoom that is reserved for votes and truncations.
	logSpare = 1 << 20

	// LowSpace is the free space, in bytes, needed for the log's next preallocation and for
	// snapshots.
	LowSpace = 2 * logRoom

	roomEvery = 10 * time.Second // interval between checks of the disk's free space
)

// errFull rejects an append for lack of space. Nothing was written, and later appends may succeed.
var errFull = errors.New("the disk is full and the log's preallocated space is exhausted")

// noSpace reports whether err means that the disk, the user's quota or the log's preallocated space is exhausted.
func noSpace(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, berrors.ErrMaxSizeReached)
}

// room tracks a file's preallocated space. The write transaction guards its fields.
type room struct {
	file *os.File
	size int64     // number of bytes allocated, from the start of the file
	next time.Time // time of the next check of the disk
	low  bool      // the last check found too little free space
	lost bool      // the last check found the file removed or replaced
}

// makeRoom preallocates space for a transaction that is about to write the given number of bytes, and for later
// transactions. A full disk is not an error.
func (d *disk) makeRoom(tx *bbolt.Tx, bytes int64) error {
	now := time.Now()
	need := tx.Size() + 2*bytes + logRoom/2

	if now.Before(d.room.next) && (d.room.low || d.room.size >= need) {
		return nil
	}

	d.room.next = now.Add(roomEvery)

	var err error
	if d.room.size < need {
		err = d.extend(tx, need+logRoom/2)
	}

	if err != nil && !noSpace(err) {
		return fmt.Errorf("%w: %w", ErrDisk, err)
	}

	d.noticeSpace(err)

	return nil
}

// extend preallocates the file up to size bytes.
func (d *disk) extend(tx *bbolt.Tx, size int64) error {
	// Pages that bbolt has used are already allocated, and must not be overwritten.
	if err := d.allocate(d.room.file, max(d.room.size, tx.Size()), size); err != nil {
		return fmt.Errorf("%s: preallocate space for the log: %w", d.path, err)
	}

	d.room.size = size

	return nil
}

// spareOf returns how much preallocated space an append of logs must leave unused. It is 0 if Raft could not
// tolerate a rejection.
func (d *disk) spareOf(logs []*raft.Log) int64 {
	if d.cut.Load() {
		return 0 // the tail was just truncated, and Raft looks for the deleted entries until an append succeeds
	}

	node := d.node.Load()
	if node == nil || node.State() != raft.Leader {
		return logSpare
	}

	for _, l := range logs {
		if l.Type == raft.LogConfiguration {
			return 0 // a leader uses its configuration even if it was not stored
		}
	}

	return logSpare
}

// writeSparing is like write, but leaves spare bytes of the preallocated space unused. If spare is not 0, and nothing
// was written for lack of space, it returns errFull, which is not fatal.
func (d *disk) writeSparing(what string, spare int64, fn func(tx *bbolt.Tx) error) error {
	return d.run(what, func() error {
		id, err := d.commit(what, spare, fn)
		if spare == 0 || !noSpace(err) || d.has(id) {
			return err
		}

		return fmt.Errorf("%s: %w", d.path, errFull)
	})
}

// has reports whether a transaction is visible to readers, although it may not be on disk.
func (d *disk) has(id int) bool {
	seen := true
	_ = d.db.View(func(tx *bbolt.Tx) error { seen = tx.ID() >= id; return nil }) // on error, assume that it is visible

	return seen
}

// preallocate reserves the log's space when the file is opened. Unlike in makeRoom, a full disk is an error here:
// refusing to start loses nothing, whereas a running node would lose the processes in its memory.
func (d *disk) preallocate() error {
	return d.run("preallocating space for the log", func() error {
		tx, err := d.db.Begin(true)
		if err != nil {
			return fmt.Errorf("%s: %w", d.path, err)
		}

		err = d.extend(tx, tx.Size()+logRoom)
		if noSpace(err) { // accept less, which may remain allocated from the previous run
			err = d.extend(tx, tx.Size()+logRoom/4)
		}

		return errors.Join(err, tx.Rollback())
	})
}

// lost reports whether the open file was removed or replaced.
func (d *disk) lost() bool {
	mine, err := d.room.file.Stat()
	if err != nil {
		return false // the file is closed
	}

	there, err := os.Stat(d.path)

	return errors.Is(err, fs.ErrNotExist) || (err == nil && !os.SameFile(mine, there))
}

// noticeSpace logs when free space becomes low or recovers, and when the directory disappears. A non-nil err means
// that preallocation failed.
func (d *disk) noticeSpace(err error) {
	if lost := d.lost(); lost != d.room.lost {
		d.room.lost = lost

		if lost {
			d.logger.Error("data directory was removed or replaced: restart this node while its peers can take over its shards",
				"directory", filepath.Dir(d.path))
		}
	}

	free, total := volume.Space(filepath.Dir(d.path))
	low := err != nil || (total > 0 && free < LowSpace)
	was := d.room.low
	d.room.low = low

	switch dir := filepath.Dir(d.path); {
	case low && !was:
		d.logger.Error("data directory's disk is full: free space before stopping this node",
			"directory", dir, "free_bytes", free)
	case was && !low:
		d.logger.Info("data directory's disk has free space again", "directory", dir, "free_bytes", free)
	}
}

// fill allocates a byte range by writing zeros, for file systems without fallocate.
func fill(f *os.File, from, to int64) error {
	for zeros := make([]byte, 1<<20); from < to; from += int64(len(zeros)) {
		if _, err := f.WriteAt(zeros[:min(int64(len(zeros)), to-from)], from); err != nil {
			return err
		}
	}

	return f.Sync()
}
