package diskstore

import (
	"crypto/rand"
	"errors"
	"math"
	"os"

	"github.com/hashicorp/raft-wal/types"
	"go.etcd.io/bbolt"

	"github.com/segue-cluster/segue/store"
)

// The log is only an optimization. A Write that cannot be logged, for any reason, is committed to the bbolt file
// together with all logged changes, and that commit reports any error. To fold changes is to move them from the
// log into the bbolt file.

const (
	logAfter     = 16      // small writes before the log starts, so that a briefly used store (a checkpoint) has none
	segmentBytes = 4 << 20 // a segment (the entries in one log file) is folded once its changes take this much memory
	entryBytes   = 1 << 20 // larger writes gain nothing from the log, and bypass it
	changeBytes  = 80      // memory overhead of one change, in addition to its entry
)

var errRaisesToken = errors.New("tokens are not logged")

type logSettings struct {
	after, segmentBytes, entryBytes int

	open func(path string) (types.WritableFile, error)
}

func defaultLogSettings(opts Options) logSettings {
	settings := logSettings{after: logAfter, segmentBytes: segmentBytes, entryBytes: entryBytes, open: opts.openLogFile}
	if opts.MaxBytes > 0 {
		settings.after = math.MaxInt // no log: it could acknowledge writes that do not fit in the file
	}

	return settings
}

// A writeLog alternates between two files: one takes entries while the other is folded.
type writeLog struct {
	logSettings

	mark    logMark // position of the next entry; zero without a log
	files   [2]*logFile
	skipped int // small writes since the last attempt to open the files

	// usable is set while a recovery after a crash would find the next entry. Recovery reads consecutive entries
	// from the position stored in the bbolt file. After a failed append or commit it is unknown what reached the
	// disk, so only a successful commit, which stores a new position, sets usable again.
	usable bool

	active  int                 // index in files
	segment types.SegmentWriter // nil before its first entry
	first   uint64              // number of the segment's first entry
	size    int                 // bytes of memory that the segment's changes take
	order   int                 // the sum of [orderOf] for its entries

	folded chan error // receives the result of the running fold; nil if there is none
}

// recoverLog reads the log that a crash has left. It writes nothing, so it works on a full disk.
func (s *Store) recoverLog(tx *bbolt.Tx, salvage bool) error {
	mark, err := getLogMark(tx)
	if err != nil || mark == (logMark{}) {
		return err
	}

	changes, next, err := replay(s.path, mark)
	s.changes.Store(changes)
	if salvage {
		return nil
	}

	s.log.mark = logMark{id: mark.id, next: next + 1} // skip the number next, which a partly written entry may have

	return err
}

// writeLogged stores batches in the log, and reports whether it did.
func (s *Store) writeLogged(batches []store.Batch) bool {
	l := &s.log
	if l.files[0] == nil {
		s.startLog(batches)

		return false
	}

	if !l.usable || (l.size >= l.segmentBytes && s.rotate() != nil) {
		return false
	}

	var (
		changes = s.changes.Load().clone()
		entry   []byte
		count   int
	)

	err := s.viewLast(func(tx *bbolt.Tx) error {
		if raised, err := fence(tx.Bucket([]byte(bucketTokens)), batches); err != nil || len(raised) > 0 {
			return errors.Join(err, errRaisesToken)
		}

		v, err := newSnapshot(tx, changes)
		if err == nil {
			entry, count, err = buildEntry(v, l.mark, batches, l.entryBytes)
		}

		return err
	})
	if err != nil || l.append(entry) != nil {
		return false
	}

	l.size += cap(entry) + count*changeBytes
	l.order += orderOf(batches)
	s.changes.Store(changes)

	return true
}

// startLog counts small writes, and opens the log files after enough of them. The next commit makes the log
// usable.
func (s *Store) startLog(batches []store.Batch) {
	l := &s.log
	if entrySize(batches) > l.entryBytes {
		return
	}

	l.skipped++
	if l.skipped <= l.after {
		return
	}

	l.skipped = 0

	if err := l.openFiles(s.path); err != nil {
		l.closeFiles()
	}
}

// openFiles opens both log files, and writes and syncs their headers. Overwriting the files is safe: Bind, which
// precedes every Write, has folded any log that a crash left.
func (l *writeLog) openFiles(path string) error {
	mark := l.mark
	if mark == (logMark{}) {
		mark.next = 1
		rand.Read(mark.id[:])
	}

	for i, name := range logPaths(path) {
		file, err := l.open(name)
		if err != nil {
			return err
		}

		l.files[i] = &logFile{WritableFile: file}
		if err := errors.Join(l.files[i].writeHeader(mark), file.Sync()); err != nil {
			return err
		}
	}

	if err := syncDir(path); err != nil {
		return err
	}

	mark.hasHeaders = true
	l.mark = mark

	return nil
}

func (l *writeLog) append(entry []byte) (err error) {
	file, seq := l.files[l.active], l.mark.next
	l.mark.next++

	if l.segment == nil {
		l.first = seq
		l.segment, err = file.begin(seq)
		if err != nil {
			return err
		}
	}

	if err := l.segment.Append([]types.LogEntry{{Index: seq, Data: entry}}); err != nil {
		return err
	}

	_ = file.writeHeader(l.mark) // the entry is safe without the header, which is synced with the next entry

	return nil
}

// rotate starts to fold the active segment, and continues in the other file. It first waits for the previous fold,
// which bounds memory use.
func (s *Store) rotate() error {
	l := &s.log
	if err := l.awaitFold(); err != nil {
		return err
	}

	changes := since(s.changes.Load(), l.first)
	mark, order := l.mark, l.order
	folded := make(chan error, 1)
	s.changes.Store(changes)
	l.active = 1 - l.active
	l.segment = nil
	l.size, l.order = 0, 0
	l.folded = folded

	go func() {
		folded <- s.commit(maxSyncedFreePages, func(tx *bbolt.Tx) error { return fold(tx, changes, mark, order) })
	}()

	return nil
}

// awaitFold waits for the running fold. After its failure, the next write must fold the whole log.
func (l *writeLog) awaitFold() (err error) {
	if l.folded != nil {
		err, l.folded = <-l.folded, nil
		l.usable = l.usable && err == nil
	}

	return err
}

// fold stores the changes, which are those of all entries before mark.
func fold(tx *bbolt.Tx, changes *overlay, mark logMark, order int) error {
	v, err := newSnapshot(tx, changes)
	if err != nil {
		return err
	}

	if order > 0 {
		v.records.FillPercent = denseFill
	}

	return errors.Join(v.fold(), putLogMark(tx, mark))
}

// commitAll folds the whole log and runs f in the same transaction.
func (s *Store) commitAll(f func(tx *bbolt.Tx) error) error {
	l := &s.log
	_ = l.awaitFold() // if that fold failed, its changes are still in s.changes and are folded below
	l.usable = false

	err := s.commit(maxSyncedFreePages, func(tx *bbolt.Tx) error {
		if err := s.foldAll(tx); err != nil {
			return err
		}

		return f(tx)
	})
	if err == nil {
		s.changes.Store(newOverlay())
		l.restart()
	}

	return err
}

func (s *Store) foldAll(tx *bbolt.Tx) error {
	if s.log.mark == (logMark{}) {
		return nil
	}

	return fold(tx, s.changes.Load(), s.log.mark, s.log.order)
}

// restart lets the log begin a new segment, after a commit has stored all of its changes.
func (l *writeLog) restart() {
	l.usable = true
	l.segment = nil
	l.size, l.order = 0, 0
}

// closeLog folds the whole log and removes its files. After an error the files remain, for the next Open to
// recover.
func (s *Store) closeLog() error {
	l := &s.log
	if l.mark == (logMark{}) {
		return nil
	}

	err := s.commitAll(func(tx *bbolt.Tx) error { return putLogMark(tx, logMark{}) })
	l.closeFiles()
	l.mark, l.after = logMark{}, math.MaxInt

	if err == nil {
		for _, path := range logPaths(s.path) {
			_ = os.Remove(path) // a leftover is ignored, because a later log has another ID
		}
	}

	return err
}

func (l *writeLog) closeFiles() {
	for i, f := range l.files {
		l.files[i] = nil
		if f != nil {
			_ = f.Close() // every entry was synced
		}
	}
}
