package backupfile

import (
	"bufio"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
)

// Salvage turns a file whose writer was interrupted into a valid backup of the processes before the first damaged frame,
// and returns their number. It works in place, because the disk may be full, and may be repeated. It leaves a file
// without such a process as it is.
func Salvage(f *os.File) (count int, _ error) {
	r, err := NewReader(f)
	if err != nil {
		return 0, err
	}

	var end int64

	for _, err := range r.All() {
		if err == nil {
			count, end = count+1, int64(r.Totals.Bytes)
		} else if !errors.Is(err, ErrDamaged) {
			return count, err
		}
	}

	if count == 0 {
		return 0, nil
	}

	w := &Writer{out: bufio.NewWriter(io.NewOffsetWriter(f, end)), hash: sha256.New()}

	_, err = io.Copy(w.hash, io.NewSectionReader(f, 0, end))
	if err == nil {
		err = errors.Join(f.Truncate(end), w.Close(), f.Sync())
	}

	if err != nil {
		return count, fmt.Errorf("complete backup: %w", err)
	}

	return count, nil
}
