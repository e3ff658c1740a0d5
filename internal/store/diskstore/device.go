package diskstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"unsafe"

	"go.etcd.io/bbolt"

	"github.com/segue-cluster/segue/store"
)

// Reads are served from the page cache, which hides damage on the device until the page is evicted. Dropping the page would discard
// the intact copy. The store instead compares the two, and writes the cached page back. Later reads then verify the device too.

const extentBytes = 256 << 10 // most bytes of one comparison

var errNotRewritten = fmt.Errorf("%w: the device does not keep a rewritten page", store.ErrDamaged)

// An extent is some whole pages of a file.
type extent struct {
	path        string
	start, size int64
}

// Scrub compares all files of the store with the device, and then verifies the meta pages and the log. It calls pace with the size of
// each part, and repaired for each page that it has rewritten.
func (s *Store) Scrub(ctx context.Context, pace func(size int), repaired func()) error {
	logs := logPaths(s.path)

	for _, path := range append(logs[:], s.path) {
		for start, size := int64(0), fileSize(path); start < size; start += extentBytes {
			if err := s.refresh(ctx, extent{path, start, extentBytes}, repaired); err != nil {
				return err
			}

			pace(extentBytes)
		}
	}

	if s.read(ctx, func(v snapshot) error { return s.checkRecovery(v.records.Tx()) }) == nil {
		return nil
	}

	return s.quiesced(ctx, func() error { return s.viewLast(s.checkRecovery) }) // a concurrent write may have failed the check
}

// checkRecovery verifies the parts that only [Open] reads.
func (s *Store) checkRecovery(tx *bbolt.Tx) error {
	mark, err := getLogMark(tx)
	if mark != (logMark{}) {
		_, _, err = replay(s.path, mark)
	}

	_, damage := readMeta(s.path)

	return errors.Join(err, damage)
}

// refresh rewrites the pages of an extent that differ on the device. Only a page that seems to differ makes writes wait.
func (s *Store) refresh(ctx context.Context, e extent, repaired func()) error {
	if ctx.Err() != nil || s.hidden(e) == nil {
		return classify(s.path, ctx.Err())
	}

	for start := e.start; start < e.start+e.size; start += pageSize {
		if page := (extent{e.path, start, pageSize}); s.hidden(page) != nil {
			if err := s.quiesced(ctx, func() error { return s.rewrite(page, repaired) }); err != nil {
				return err
			}
		}
	}

	return nil
}

// quiesced runs f while nothing else writes to the files.
func (s *Store) quiesced(ctx context.Context, f func() error) error {
	return s.exclusive(ctx, func() error {
		if s.closed || s.db.IsReadOnly() {
			return fmt.Errorf("%w: the store is not open for writing", store.ErrUnavailable)
		}

		_ = s.log.awaitFold() // if that fold failed, its changes are still in s.changes

		return f()
	})
}

// rewrite writes a cached page to the device if it differs there. Readers see no change. The store must be quiesced.
func (s *Store) rewrite(page extent, repaired func()) error {
	cached := s.hidden(page)
	if cached == nil {
		return nil
	}

	f, err := os.OpenFile(page.path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()

	if _, err := f.WriteAt(cached, page.start); err != nil {
		return err
	}

	if err := syncData(f); err != nil || s.hidden(page) != nil {
		return errors.Join(errNotRewritten, err)
	}

	repaired()

	return nil
}

// hidden returns the cached content of an extent if the device has another or cannot read it, and otherwise nil.
func (s *Store) hidden(e extent) []byte {
	if s.readDevice == nil {
		return nil
	}

	stored, err := s.readDevice(e)
	if err != nil && !errors.Is(err, syscall.EIO) && !errors.Is(err, errMedium) {
		return nil // the file was removed, or its file system has no direct I/O
	}

	cached, _ := e.read(0) // a page that neither has is left for the readers to report
	if len(cached) == 0 || bytes.Equal(cached, stored) {
		return nil
	}

	return cached
}

// read returns the part of an extent that the file has, opening it with a further flag.
func (e extent) read(flag int) ([]byte, error) {
	f, err := os.OpenFile(e.path, os.O_RDONLY|flag, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	b := make([]byte, e.size+pageSize)
	b = b[-uintptr(unsafe.Pointer(&b[0]))%pageSize:][:e.size] //nolint:gosec // direct I/O needs an aligned buffer

	n, err := syscall.Pread(int(f.Fd()), b, e.start) // ReadAt would continue at the file's end, which may be unaligned

	return b[:max(n, 0)], err
}
