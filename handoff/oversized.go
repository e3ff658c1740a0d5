package handoff

import (
	"bytes"
	"io"

	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/internal/wire"
)

// recordField is the name of the record or chunk in every frame body that has one.
const recordField = "r"

// writeAll writes buf followed by the frames, and returns buf for reuse.
func (s *stream) writeAll(w io.Writer, buf []byte, list []*Frame) ([]byte, error) {
	write := func(b []byte) error {
		if _, err := w.Write(b); err != nil {
			return err
		}

		return s.cause()
	}

	for _, f := range list {
		var err error

		if len(f.Record.Bytes) <= wire.MaxBulkFrame {
			buf, err = frame.Append(buf, f)
		} else {
			err = write(buf)
			if err == nil {
				buf, err = buf[:0], writeOversized(f, write)
			}
		}

		if err != nil {
			return buf, err
		}
	}

	return buf, write(buf)
}

// writeOversized sends a frame in fragments directly from its record. Encoding a large frame
// whole would copy it repeatedly, and the peer would time out on the silent stream meanwhile.
func writeOversized(f *Frame, write func([]byte) error) error {
	bare := *f
	bare.Record.Bytes = nil

	b, err := frame.Append(nil, &bare)
	if err != nil {
		return err
	}

	t, envelope, err := wire.ReadOne(bytes.NewReader(b))
	if err != nil {
		return err
	}

	return wire.WriteSpliced(t, envelope, recordField, f.Record.Bytes, write)
}

// frameBacklog is how much a queued frame counts towards maxPending, the size at which a stream is full and
// requests are refused. It caps the frames that carry a moving process or a chunk: the session already paces them,
// and a large one should not cause requests to other processes to be refused.
func frameBacklog(f *Frame) int {
	if f.Kind == FrameFlip || f.Kind == FramePiece {
		return min(frame.Size(f), wire.MaxBulkFrame)
	}

	return frame.Size(f)
}

// frameOverhead is how much a queued frame counts towards maxQueued, the size at which a stream fails. Records are
// exempt, because their number is already bounded: no turn starts, and so produces a record, while the stream is
// full.
func frameOverhead(f *Frame) int { return frame.Size(f) - len(f.Record.Bytes) }
