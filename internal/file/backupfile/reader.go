package backupfile

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"iter"
	"os"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/membudget"
)

// A Reader reads and verifies one backup. It is not safe for concurrent use.
type Reader struct {
	Header Header
	Totals Totals

	in     *bufio.Reader
	hash   hash.Hash
	memory *membudget.Claim
}

// NewReader reads the header of a backup.
func NewReader(in io.Reader) (*Reader, error) { return NewReaderWithin(in, nil) }

// ReadHeader reads only the header of a file.
func ReadHeader(path string) (Header, error) {
	f, err := os.Open(path)
	if err != nil {
		return Header{}, err
	}
	defer f.Close()

	r, err := NewReader(f)
	if err != nil {
		return Header{}, err
	}

	return r.Header, nil
}

// Each reads a backup to its end, and calls visit, if it is not nil, for each process. It stops at the first error.
func Each(in io.Reader, visit func(Process) error) error {
	r, err := NewReader(in)
	if err != nil {
		return err
	}

	for p, err := range r.All() {
		if err == nil && visit != nil {
			err = visit(p)
		}

		if err != nil {
			return err
		}
	}

	return nil
}

// NewReaderWithin is like [NewReader], but reserves memory for each frame before reading it, and fails if the
// claim is refused.
func NewReaderWithin(in io.Reader, memory *membudget.Claim) (*Reader, error) {
	r := &Reader{in: bufio.NewReaderSize(in, bufferSize), hash: sha256.New(), memory: memory}

	start, err := r.read(len(magic) + 2)

	switch {
	case err != nil && !errors.Is(err, ErrDamaged):
		return nil, err
	case !bytes.HasPrefix(start, []byte(magic)):
		return nil, fmt.Errorf("%w: it does not begin like a Segue backup", ErrDamaged)
	}

	if v := binary.BigEndian.Uint16(start[len(magic):]); v > Version {
		return nil, fmt.Errorf("format %d: %w", v, ErrVersion)
	}

	kind, payload, err := r.frame()
	if err != nil {
		return nil, err
	}

	if kind != frameHeader || json.Unmarshal(payload, &r.Header) != nil || r.Header.ID == "" {
		return nil, r.damaged("invalid header")
	}

	return r, nil
}

// All yields the processes. Nothing follows an error. The backup is complete and intact only
// if the sequence ends without one.
func (r *Reader) All() iter.Seq2[Process, error] {
	return func(yield func(Process, error) bool) {
		for {
			p, end, err := r.next()
			if (end && err == nil) || !yield(p, err) || err != nil {
				return
			}
		}
	}
}

func (r *Reader) next() (p Process, end bool, err error) {
	var sum [sha256.Size]byte
	if kind, err := r.in.Peek(1); err == nil && kind[0] == frameTrailer {
		r.hash.Sum(sum[:0])
	} else if err != nil {
		return p, true, r.failed(err)
	}

	kind, payload, err := r.frame()

	switch {
	case err != nil:
		return p, true, err
	case kind == frameProcess:
		p, err = r.process(payload)

		return p, false, err
	case kind == frameFailure:
		return p, true, &FailureError{Reason: payload}
	case kind != frameTrailer:
		return p, true, r.damaged(fmt.Sprintf("unexpected frame of type %d", kind))
	case !bytes.Equal(payload, sum[:]):
		return p, true, r.damaged("SHA-256 mismatch")
	}

	switch _, err := r.in.Peek(1); {
	case err == nil:
		return p, true, r.damaged("data follows the trailer")
	case !errors.Is(err, io.EOF):
		return p, true, r.failed(err)
	}

	return p, true, nil
}

func (r *Reader) process(b []byte) (Process, error) {
	const head = 3

	if len(b) < head || Condition(b[0]) > Ended || len(b) < head+int(binary.BigEndian.Uint16(b[1:])) {
		return Process{}, r.damaged("invalid process")
	}

	end := head + int(binary.BigEndian.Uint16(b[1:]))

	addr, err := segue.ParseAddress(string(b[head:end]))
	if err != nil {
		return Process{}, r.damaged(err.Error())
	}

	r.Totals.Count(Condition(b[0]))

	return Process{Address: addr, Condition: Condition(b[0]), Record: b[end:]}, nil
}

func (r *Reader) frame() (kind byte, payload []byte, err error) {
	head, err := r.read(frameHead)
	if err != nil {
		return 0, nil, err
	}

	size := int(binary.BigEndian.Uint32(head[1:]))
	if err := r.admit(head[0], size); err != nil {
		return 0, nil, err
	}

	rest, err := r.read(size + 4)
	if err != nil {
		return 0, nil, err
	}

	if checksum(head, rest[:size]) != binary.BigEndian.Uint32(rest[size:]) {
		return 0, nil, r.damaged("checksum mismatch")
	}

	return head[0], rest[:size:size], nil
}

// The memory that a frame needs, as a multiple of its size.
const (
	processCopies = 3
	headerCopies  = 32 // decoding JSON can take many times the size of the text
)

// admit releases the memory reserved for the previous frame, and reserves memory for the next.
func (r *Reader) admit(kind byte, size int) error {
	copies := processCopies
	if kind != frameProcess {
		copies = headerCopies
	}

	r.memory.Release()

	if err := r.memory.Take(copies * size); err != nil {
		return fmt.Errorf("the frame at byte %d of the backup has %d bytes, or its length is damaged: %w",
			r.Totals.Bytes-frameHead, size, err)
	}

	return nil
}

// read allocates as the bytes arrive, because n may be corrupt.
func (r *Reader) read(n int) ([]byte, error) {
	var b []byte

	for len(b) < n {
		more := min(n-len(b), max(len(b), bufferSize))
		b = slices.Grow(b, more)

		got, err := io.ReadFull(r.in, b[len(b):len(b)+more])
		r.Totals.Bytes += uint64(got)

		if err != nil {
			return nil, r.failed(err)
		}

		b = b[:len(b)+more]
	}

	r.hash.Write(b)

	return b, nil
}

func (r *Reader) failed(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return r.damaged("truncated")
	}

	return fmt.Errorf("read backup: %w", err)
}

func (r *Reader) damaged(why string) error {
	return fmt.Errorf("%w: %s at byte %d", ErrDamaged, why, r.Totals.Bytes)
}
