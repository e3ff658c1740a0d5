package backupfile

import (
	"bufio"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash"
	"io"

	"github.com/segue-cluster/segue"
)

const bufferSize = 64 << 10

// A Writer writes one backup. It is not safe for concurrent use.
type Writer struct {
	Totals Totals

	out  *bufio.Writer // keeps the first error
	hash hash.Hash
}

// NewWriter writes the beginning of a backup to w.
func NewWriter(w io.Writer, h Header) (*Writer, error) {
	header, err := json.Marshal(h)
	if err != nil {
		return nil, fmt.Errorf("encode backup header: %w", err)
	}

	b := &Writer{out: bufio.NewWriterSize(w, bufferSize), hash: sha256.New()}
	if err := b.write(binary.BigEndian.AppendUint16([]byte(magic), Version)); err != nil {
		return nil, err
	}

	return b, b.finish(frameHeader, header)
}

// Add writes a process.
func (w *Writer) Add(p Process) error { return w.AddParts(p.Address, p.Condition, p.Record) }

// AddParts writes a process whose record is the concatenation of the parts.
func (w *Writer) AddParts(addr segue.Address, c Condition, record ...[]byte) error {
	address := addr.String()
	head := append(binary.BigEndian.AppendUint16([]byte{byte(c)}, uint16(len(address))), address...)

	w.Totals.Count(c)

	return w.frame(frameProcess, append([][]byte{head}, record...)...)
}

// Close writes the trailer. It does not close the underlying writer.
func (w *Writer) Close() error { return w.finish(frameTrailer, w.hash.Sum(nil)) }

// Fail ends the stream without a trailer. Its reader gets a [FailureError] with the reason.
func (w *Writer) Fail(reason []byte) error { return w.finish(frameFailure, reason) }

// finish writes a frame and flushes the buffer.
func (w *Writer) finish(kind byte, payload []byte) error {
	if err := w.frame(kind, payload); err != nil {
		return err
	}

	if err := w.out.Flush(); err != nil {
		return fmt.Errorf("write backup: %w", err)
	}

	return nil
}

func (w *Writer) frame(kind byte, payload ...[]byte) error {
	size := 0
	for _, b := range payload {
		size += len(b)
	}

	parts := append([][]byte{binary.BigEndian.AppendUint32([]byte{kind}, uint32(size))}, payload...)

	return w.write(append(parts, binary.BigEndian.AppendUint32(nil, checksum(parts...)))...)
}

func (w *Writer) write(parts ...[]byte) error {
	for _, b := range parts {
		if _, err := w.out.Write(b); err != nil {
			return fmt.Errorf("write backup: %w", err)
		}

		w.hash.Write(b)
		w.Totals.Bytes += uint64(len(b))
	}

	return nil
}
