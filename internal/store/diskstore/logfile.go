package diskstore

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/segue-cluster/segue/internal/file/fsync"
	"github.com/segue-cluster/segue/store"
)

const (
	growthBytes = 256 << 10 // by how much a file of the log grows ahead of its entries
	headerBytes = 32        // size of raft-wal's file header, which its reader ignores; a logMark replaces it
)

// logPaths returns the two files of a store's log. Each holds one segment, a sequence of entries in the format of
// the raft-wal library. Later segments overwrite it in place, because a sync is about twice as fast if the file
// does not grow.
func logPaths(path string) [2]string { return [2]string{path + ".log0", path + ".log1"} }

// A dataFile syncs its data but, where possible, not its timestamps.
type dataFile struct {
	*os.File

	noSync bool
}

// Sync implements [types.WritableFile].
func (f dataFile) Sync() error {
	if f.noSync {
		return nil
	}

	return syncData(f.File)
}

func (o Options) openLogFile(path string) (types.WritableFile, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}

	return dataFile{f, o.NoSync}, nil
}

// A logFile appends segments to one file.
type logFile struct {
	types.WritableFile

	end  int64 // offset at which the last write ended
	size int64 // the file is at least this long
}

// WriteAt implements [io.WriterAt].
func (f *logFile) WriteAt(b []byte, offset int64) (int, error) {
	f.end = offset + int64(len(b))
	if f.end > f.size {
		if _, err := f.WritableFile.WriteAt(make([]byte, growthBytes), f.end); err != nil {
			return 0, err
		}

		f.size = f.end + growthBytes
	}

	skip := max(0, headerBytes-offset)
	n, err := f.WritableFile.WriteAt(b[skip:], offset+skip)

	return int(skip) + n, err
}

// begin starts a segment at the beginning of the file.
func (f *logFile) begin(seq uint64) (types.SegmentWriter, error) {
	return segment.NewFiler("", oneFile{writer: f}).Create(types.SegmentInfo{BaseIndex: seq, SizeLimit: math.MaxUint32})
}

// writeHeader records that the entries before next were synced, so that their loss is not mistaken
// for a torn write. The header lies within one sector, so a power loss does not tear it.
func (f *logFile) writeHeader(next logMark) error {
	_, err := f.WritableFile.WriteAt(next.append(nil), 0)

	return err
}

// checkHeader verifies that a file starts with an intact [logMark] (a log ID and an entry number) of the given
// log.
func checkHeader(name string, content []byte, log logID) error {
	var problem string

	switch {
	case len(content) < markSize:
		problem = "is truncated"
	case !markIntact(content):
		problem = "has no valid header"
	case decodeMark(content).id != log:
		problem = "belongs to another store"
	default:
		return nil
	}

	return damagedLog(name, problem)
}

func damagedLog(name, problem string) error {
	return fmt.Errorf("%w: its log %s %s; %s", store.ErrDamaged, filepath.Base(name), problem, logRemedy)
}

const logRemedy = "acknowledged writes may be missing: restore the original files"

// oneFile is a [types.VFS] in which every name stands for the same file.
type oneFile struct {
	types.VFS // its other methods are not called

	writer  types.WritableFile
	content []byte
}

// Create implements [types.VFS].
func (o oneFile) Create(_, _ string, _ uint64) (types.WritableFile, error) { return o.writer, nil }

// OpenReader implements [types.VFS].
func (o oneFile) OpenReader(_, _ string) (types.ReadableFile, error) {
	return memoryFile{bytes.NewReader(o.content)}, nil
}

type memoryFile struct{ *bytes.Reader }

// Close implements [io.Closer].
func (memoryFile) Close() error { return nil }

// replay returns the changes of the entries from mark on, and the number of the first missing
// entry. With an error it returns those before the damage.
func replay(path string, mark logMark) (changes *overlay, next uint64, err error) {
	entries, synced := map[uint64][]*change{}, uint64(0)

	for _, name := range logPaths(path) {
		content, readErr := os.ReadFile(name)
		if errors.Is(readErr, fs.ErrNotExist) {
			readErr = damagedLog(name, "is missing")
		} else if readErr == nil && mark.hasHeaders {
			readErr = checkHeader(name, content, mark.id)
		}

		err, synced = errors.Join(err, readErr), max(synced, highestMark(content, mark.id))

		// A segment ends in a torn write or in the remains of an older segment, so an error is expected.
		filer := segment.NewFiler("", oneFile{content: content})
		_ = filer.DumpSegment(1, 0, 0, 0, func(_ types.SegmentInfo, e types.LogEntry) (bool, error) {
			seq, changes, ok := decodeEntry(e.Data, mark.id)
			if ok && seq >= mark.next {
				entries[seq] = changes
			}

			return ok, nil
		})
	}

	for changes, next = newOverlay(), mark.next; ; next++ {
		entry, ok := entries[next]
		if !ok {
			break
		}

		for _, c := range entry {
			changes.ReplaceOrInsert(c)
		}
	}

	if err == nil && synced > next {
		err = fmt.Errorf("%w: entry %d of its log was synced but is unreadable; %s", store.ErrDamaged, next, logRemedy)
	}

	return changes, next, err
}

// highestMark returns the highest entry number among the marks in a file; the header and each entry start with a
// mark. It searches the raw bytes for the log's ID, so that it also finds marks beyond a damaged entry. A mark
// proves that all earlier entries were synced, or given up after a failed write.
func highestMark(content []byte, log logID) (next uint64) {
	for rest := content; ; rest = rest[1:] {
		at := bytes.Index(rest, log[:])
		if at < 0 || len(rest)-at < markSize {
			return next
		}

		rest = rest[at:]
		if markIntact(rest) {
			next = max(next, decodeMark(rest).next)
		}
	}
}

func syncDir(path string) error {
	return fsync.Dir(filepath.Dir(path))
}
