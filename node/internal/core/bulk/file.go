package bulk

import (
	"context"
	"errors"
	"io"
	"iter"
	"math"
	"os"
)

// PartSize is the size of every part of a file but the last, in bytes. It is part of the wire format.
const PartSize = 256 << 10

// ReadPart returns the part of a file that begins at an offset. It is empty at the end of the file.
func ReadPart(path string, offset int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	part := make([]byte, PartSize)

	n, err := f.ReadAt(part, offset)
	if errors.Is(err, io.EOF) {
		err = nil
	}

	return part[:n], err
}

// A RemoteFile reads a file that another node serves with [ReadPart].
type RemoteFile struct {
	next func() ([]byte, error, bool)
	stop func()
	rest []byte
}

// OpenRemote returns a file that requests up to depth parts at a time. The caller must close it.
func OpenRemote(ctx context.Context, depth int, part func(ctx context.Context, offset int64) ([]byte, error)) *RemoteFile {
	f := &RemoteFile{}
	f.next, f.stop = iter.Pull2(Ahead(ctx, math.MaxInt, depth, func(ctx context.Context, i int) ([]byte, error) {
		return part(ctx, int64(i)*PartSize)
	}))

	return f
}

// Read implements [io.Reader].
func (f *RemoteFile) Read(b []byte) (int, error) {
	if len(f.rest) == 0 {
		part, err, _ := f.next()
		if err != nil {
			return 0, err
		}

		if len(part) == 0 {
			return 0, io.EOF
		}

		f.rest = part
	}

	n := copy(b, f.rest)
	f.rest = f.rest[n:]

	return n, nil
}

// Close ends the requests that are under way.
func (f *RemoteFile) Close() { f.stop() }
