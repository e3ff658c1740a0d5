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

	"github.com/segue-cluster/segue/store"
)

// growthBytes is by how much a file of the log grows ahead of its entries.
const growthBytes = 256 << 10

// logPaths returns the two files of a store's log. Each holds one segment of raft-wal, and is
// overwritten in place by a later one: a sync is about twice as fast if the file does not grow.
func logPaths(path string) [2]string { return [2]string{path + ".log0", path + ".log1"} }

// dataFile syncs without the file's times.
type dataFile struct{ *os.File }

// Sync implements [types.WritableFile].
func (f dataFile) Sync() error { return syncData(f.File) }

func openLogFile(path string) (types.WritableFile, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}

	return dataFile{f}, nil
}

// A logFile appends segments to one file.
type logFile struct {
	types.WritableFile

	end  int64 // of the last write
	size int64 // up to which the file is known to exist
}

// WriteAt implements [io.WriterAt].
func (f *logFile) WriteAt(b []byte, offset int64) (int, error) {
	if f.end = offset + int64(len(b)); f.end+markSize > f.size {
		if _, err := f.WritableFile.WriteAt(make([]byte, growthBytes), f.end); err != nil {
			return 0, err
		}

		f.size = f.end + growthBytes
	}

	return f.WritableFile.WriteAt(b, offset)
}

// begin starts a segment at the beginning of the file.
func (f *logFile) begin(seq uint64) (types.SegmentWriter, error) {
	return segment.NewFiler("", oneFile{writer: f}).Create(types.SegmentInfo{BaseIndex: seq, SizeLimit: math.MaxUint32})
}

// confirm follows a synced entry with the mark of the next one, so that damage to the last entry
// is not mistaken for a torn write. The mark needs no sync, and the next entry overwrites it.
func (f *logFile) confirm(next logMark) {
	_, _ = f.WritableFile.WriteAt(next.append(nil), f.end) // the entry is safe without it
}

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
			readErr = fmt.Errorf("%w: its log %s is missing; restore that file beside it", store.ErrDamaged, filepath.Base(name))
		}

		err, synced = errors.Join(err, readErr), max(synced, highestMark(content, mark.id))

		// A segment ends in a torn write or in the remains of an older one, so an error means nothing.
		_ = segment.NewFiler("", oneFile{content: content}).DumpSegment(1, 0, 0, 0, func(_ types.SegmentInfo, e types.LogEntry) (bool, error) {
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
		err = fmt.Errorf("%w: entry %d of its log was synced but is unreadable", store.ErrDamaged, next)
	}

	return changes, next, err
}

// highestMark searches a file for marks, without relying on its frames. A mark is written only
// after all entries before it were synced or given up.
func highestMark(content []byte, log logID) (next uint64) {
	for rest := content; ; rest = rest[1:] {
		at := bytes.Index(rest, log[:])
		if at < 0 || len(rest)-at < markSize {
			return next
		}

		if rest = rest[at:]; markIntact(rest) {
			next = max(next, decodeMark(rest).next)
		}
	}
}

func syncDir(path string) error {
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}

	return errors.Join(dir.Sync(), dir.Close())
}
